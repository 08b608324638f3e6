package trouble

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
)

// QuoteNames returns `"a" and "b"`, or `"a", "b" and "c"`.
func QuoteNames[S ~string](names []S) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = strconv.Quote(string(name))
	}
	last := len(quoted) - 1
	if last < 1 {
		return strings.Join(quoted, "")
	}
	return strings.Join(quoted[:last], ", ") + " and " + quoted[last]
}

// NameFew names up to three things of one kind, in sorted order, and counts the rest:
// `app "a"`, or `apps "a", "b", "c" and 2 more`.
func NameFew[S ~string](noun string, names iter.Seq[S]) string {
	list := slices.Compact(slices.Sorted(names))
	switch {
	case len(list) == 1:
		return noun + " " + QuoteNames(list)
	case len(list) > 3:
		return fmt.Sprintf("%ss %q, %q, %q and %d more", noun, list[0], list[1], list[2], len(list)-3)
	}
	return noun + "s " + QuoteNames(list)
}

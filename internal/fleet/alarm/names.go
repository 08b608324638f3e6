package alarm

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

// JoinNames joins names for a sentence. Of a long list it names the first 8 and counts the
// rest.
func JoinNames(names []string) string {
	const most = 8
	if more := len(names) - most; more > 1 {
		names = append(slices.Clone(names[:most]), fmt.Sprintf("%d more", more))
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// listsName reports whether a result of JoinNames has a name.
func listsName(joined, name string) bool {
	return slices.Contains(strings.Split(strings.Replace(joined, " and ", ", ", 1), ", "), name)
}

// Abbreviate lists up to three names. Of more, it lists two and counts the rest.
func Abbreviate(names []string) string {
	if len(names) <= 3 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:2], ", "), len(names)-2)
}

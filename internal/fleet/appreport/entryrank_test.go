package appreport

import (
	"strings"
	"testing"
)

func FuzzEntryRankKeepsEveryString(f *testing.F) {
	for _, n := range []int{0, 1, minSplitRank - 1, minSplitRank, 70, 256} {
		f.Add(strings.Repeat("0123456789\x00\xff", 22)[:n])
	}
	f.Fuzz(func(t *testing.T, rank string) {
		r := NewEntryRank(rank)
		if r.String() != rank || string(r.Append([]byte("x"))) != "x"+rank || r != NewEntryRank(strings.Clone(rank)) {
			t.Errorf("%q became %q", rank, r.String())
		}
	})
}

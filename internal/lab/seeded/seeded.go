// Package seeded gives property tests their seeds. They start at 0, so every run of make test is
// the same. make soak sets the variable FIRST_SEED to start elsewhere. It finds the tests by their
// calls of this package, so make the call in the Test function itself.
package seeded

import (
	"cmp"
	"iter"
	"os"
	"strconv"
	"testing"
)

// First returns the first seed, and logs how to repeat it.
func First(t testing.TB) uint64 {
	t.Helper()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("FIRST_SEED"), "0"), 10, 64)
	if err != nil {
		t.Fatalf("FIRST_SEED must be a whole number: %v", err)
	}
	t.Logf("to repeat these seeds, set FIRST_SEED=%d", first)
	return first
}

// Range returns n consecutive seeds, from [First] on.
func Range[N int | uint64](t testing.TB, n N) iter.Seq[uint64] {
	t.Helper()
	first := First(t)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

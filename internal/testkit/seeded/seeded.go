// Package seeded gives property tests their seeds. They start at 0, so every run is the same. make
// soak and make properties set the variable FIRST_SEED to start elsewhere.
package seeded

import (
	"cmp"
	"flag"
	"iter"
	"os"
	"strconv"
	"sync"
	"testing"

	"pgregory.net/rapid"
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

var seedRapid sync.Once

// Check is rapid.Check, which by itself draws a new seed in each run. The flag -rapid.seed still
// replays a failure.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	first := First(t)
	seedRapid.Do(func() {
		if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" { // 0 asks for a random one
			_ = seed.Set(strconv.FormatUint(first+1, 10)) // it takes any number
		}
	})
	rapid.Check(t, property)
}

//go:build integration

package diagnosis

import (
	"flag"
	"testing"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 2000, "how many seeds to run")
)

func TestEveryFaultIsNamedAndNothingElse(t *testing.T) {
	if testing.Short() {
		t.Skip("plays thousands of seeds, on one processor")
	}
	playSeeds(t, *firstSeed, *seeds)
}

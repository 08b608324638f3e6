package kernel_test

import (
	"flag"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/sim"
)

var seeds = flag.Int("seeds", 1, "how many seeds TestSeedsPrintTheirTraces plays")

// make sim-equal runs this test under the race detector, and compares the traces with those of
// bin/lab. This package compiles faster than cmd/lab or the tests of package sim.
func TestSeedsPrintTheirTraces(t *testing.T) {
	sum := sim.Execute(sim.Plan{Options: sim.Options{Seed: 1}, Seeds: *seeds, Once: true})
	if sum.Failed != nil {
		t.Fatal(sum.Failed)
	}
	t.Log(sum)
}

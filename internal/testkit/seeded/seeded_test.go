package seeded

import (
	"slices"
	"testing"
)

func TestSeedsStartAtZeroUnlessTheVariableIsSet(t *testing.T) {
	for first, want := range map[string][]uint64{"": {0, 1, 2}, "70": {70, 71, 72}} {
		t.Setenv("FIRST_SEED", first)
		if got := slices.Collect(Range(t, 3)); !slices.Equal(got, want) {
			t.Errorf("FIRST_SEED=%s: got %v, want %v", first, got, want)
		}
	}
}

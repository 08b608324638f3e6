package coverage_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
)

func TestEntryNamesItsStateOrSaysUnknown(t *testing.T) {
	for _, s := range coverage.States() {
		e := coverage.EntryOf(&clusterv1.Coverage{State: clusterv1.CoverageState(s), AgeMs: 7})
		if e.State != s.String() || e.Covered() != s.Covered() || e.AgeMS != 7 {
			t.Errorf("%v: %+v", s, e)
		}
	}
	for _, number := range []clusterv1.CoverageState{-1, 0, 10, 257} {
		if e := coverage.EntryOf(&clusterv1.Coverage{State: number}); e.State != "unknown" || e.Covered() {
			t.Errorf("state %d: %+v", number, e)
		}
	}
}

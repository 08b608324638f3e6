package proof

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/lab/bench/fleetbench"
)

func TestSpeedFailsInEachRowInWhichTheIncumbentIsBetter(t *testing.T) {
	quick := fleetbench.Speed{VisibleMS: 1, NotifiedMS: 1, Transactions: 9, RowBytes: 1}
	slow := fleetbench.Speed{VisibleMS: 9, NotifiedMS: 9, Transactions: 1, RowBytes: 9}
	if _, err := compare(quick, &slow); err != nil {
		t.Error(err)
	}
	if table, err := compare(slow, &quick); err == nil || strings.Count(err.Error(), "is better") != len(table)-1 {
		t.Errorf("want each row of %q named, got %v", table, err)
	}
}

func TestSpeedAloneHoldsIfBothMediansAreBelow50ms(t *testing.T) {
	for _, c := range []struct {
		ours  fleetbench.Speed
		holds bool
	}{
		{fleetbench.Speed{VisibleMS: 49.9, NotifiedMS: 49.9, Transactions: 2000, RowBytes: 400}, true},
		{fleetbench.Speed{VisibleMS: 50, NotifiedMS: 1}, false},
		{fleetbench.Speed{VisibleMS: 1, NotifiedMS: 50}, false},
	} {
		if table, err := compare(c.ours, nil); (err == nil) != c.holds || len(table[0]) != 2 || len(table[1]) != 2 {
			t.Errorf("%+v: got %q, %v", c.ours, table, err)
		}
	}
}

func TestBeatingTheIncumbentDoesNotLiftTheLimit(t *testing.T) {
	if _, err := compare(fleetbench.Speed{VisibleMS: 60}, &fleetbench.Speed{VisibleMS: 900}); err == nil {
		t.Error("the claim holds with a median of 60 ms")
	}
}

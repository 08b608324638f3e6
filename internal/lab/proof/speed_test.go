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
	if table, err := compare(slow, nil); err != nil || table[1][2] != "not measured" {
		t.Errorf("without the incumbent: %q, %v", table, err)
	}
}

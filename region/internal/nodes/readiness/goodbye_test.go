package readiness_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
	"github.com/firebreak-dev/firebreak/region/table"
)

func TestOfTwoGoodbyesOnlyTheEarlierOneCounts(t *testing.T) {
	workers := []table.Worker{{Worker: "first"}, {Worker: "second"}, {Worker: "tied"}, {Worker: "stays"}}
	workers[0].SetGoodbye(table.Goodbye{Start: 7, At: 100})
	workers[1].SetGoodbye(table.Goodbye{Start: 5, At: 101})
	workers[2].SetGoodbye(table.Goodbye{Start: 6, At: 101})
	for self, want := range map[record.Node]map[record.Node]uint64{
		"first":  {},
		"second": {"first": 7},
		"tied":   {"first": 7},
		"stays":  {"first": 7, "second": 5, "tied": 6},
	} {
		if diff := cmp.Diff(want, readiness.Goodbyes(self, workers)); diff != "" {
			t.Errorf("at %s (-want +got):\n%s", self, diff)
		}
	}
}

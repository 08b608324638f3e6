package regionrestore

import (
	"testing"

	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestANodeWithOldDataDoesNotAdoptTheGenerationOfACheckpoint(t *testing.T) {
	later := &regionpb.LaterCheckpoint{MomentUnixMs: 5_000_000, Generation: &clusterpb.Generation{Number: 2}}
	for name, c := range map[string]struct {
		generation, boot uint64
		old              bool
	}{
		"no tables":          {1, 0, false},
		"tables of new host": {1, 5001, false},
		"old disk":           {1, 4999, true},
		"restarted already":  {2, 4999, false},
	} {
		s := &regionpb.StatusResponse{Generation: &clusterpb.Generation{Number: c.generation}, OldestSharedBoot: &c.boot}
		if got := predates(s, later); got != c.old {
			t.Errorf("%s: predates is %v", name, got)
		}
	}
}

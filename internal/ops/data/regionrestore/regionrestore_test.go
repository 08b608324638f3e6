package regionrestore_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/data/regionrestore"
)

func TestARestoreSucceedsOnlyIfItAddsDataAndFindsNoDamage(t *testing.T) {
	for name, c := range map[string]struct {
		read []regionrestore.Checkpoint
		want int
	}{
		"no checkpoint":  {nil, exit.NotFound},
		"nothing new":    {[]regionrestore.Checkpoint{{Node: "a"}}, exit.NotFound},
		"only damage":    {[]regionrestore.Checkpoint{{Node: "a", Damage: "truncated"}}, exit.Partial},
		"one is damaged": {[]regionrestore.Checkpoint{{Node: "a", Added: true}, {Node: "b", Damage: "truncated"}}, exit.Partial},
		"one is enough":  {[]regionrestore.Checkpoint{{Node: "a", Added: true}, {Node: "b"}}, 0},
	} {
		if err := (regionrestore.Result{Region: "iad", Checkpoints: c.read}).Err(); exit.Code(err) != c.want {
			t.Errorf("%s: exit code %d, want %d: %v", name, exit.Code(err), c.want, err)
		}
	}
}

package worker_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/worker"
)

func TestMoveOutlastsTheDaemonsWritesAndNamesItsRefusals(t *testing.T) {
	t.Parallel()
	n := startNode(t, fleettest.New(t), "w1")
	s := (&source{}).set(web("m", 80))
	d, _ := n.run(s.Source())
	synced(t, d)
	for _, c := range []struct{ id, to, want string }{
		{"other", "ams/w9", `move machine "other" to ams/w9`},
		{"m", "iad/w2", "is in this region"},
		{"m", "ams", "want REGION/WORKER"},
	} {
		if _, err := d.Move(t.Context(), c.id, c.to); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("move of %s to %s: %v, want %q", c.id, c.to, err, c.want)
		}
	}
	for range 2 {
		if epoch, err := d.Move(t.Context(), "m", "ams/w9"); epoch != 1 || err != nil {
			t.Fatalf("epoch %d, %v", epoch, err)
		}
	}
	s.set(withHealth(web("m", 81), worker.Passing))
	fleettest.Eventually(t, "the changed machine that still moves", func() bool {
		got, _ := n.GetMachine(t.Context(), &regionv1.GetMachineRequest{Id: "m"})
		all := got.GetClaims()
		return len(all) == 1 && all[0].GetServices()[0].GetPort() == 81 && all[0].GetMovedTo() == "ams/w9"
	})
}

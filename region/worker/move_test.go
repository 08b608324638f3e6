package worker_test

import (
	"maps"
	"slices"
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

func TestMoveRefusesAMachineOfALocalSource(t *testing.T) {
	play(t, func(s *scene) {
		local := (&source{name: "test"}).set(web("m", 80)).Source()
		local.Local = true
		s.startWith(worker.Config{Address: "127.0.0.1"}, local)
		published := slices.Collect(maps.Keys(s.node.Rows()))
		for _, id := range []string{"m", published[0]} {
			if _, err := s.daemon.Move(s.Context(), id, "ams/w9"); err == nil || !strings.Contains(err.Error(), "its source is Local") {
				s.Errorf("move of %s: %v", id, err)
			}
		}
	})
}

package region_test

import (
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// A dead worker can be evicted at any other node. If it has machines, that must be
// allowed explicitly. Its rows disappear everywhere until it returns with them.
func TestEvictedWorkerIsGoneAndMayComeBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	w3 := c.nodes["w3"]
	if _, err := w3.daemon.SetWorker(t.Context(), &regionv1.SetWorkerRequest{Draining: true}); err != nil {
		t.Fatal(err)
	}
	points := w3.publish(mach("m3", "web")).GetPoints()
	for _, name := range []string{"w1", "w2"} {
		c.nodes[name].list("web", points...)
	}
	admin := adminv1.NewAdminServiceClient(c.nodes["w1"].conns[0])
	evict := func(worker string, shrink bool) (*adminv1.EvictWorkerResponse, codes.Code) {
		r, err := admin.EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: worker, AllowShrink: shrink})
		return r, status.Code(err)
	}
	for worker, want := range map[string]codes.Code{"w1": codes.FailedPrecondition, "w3": codes.FailedPrecondition, "w9": codes.NotFound} {
		if _, got := evict(worker, true); got != want {
			t.Errorf("%s: %v, want %v", worker, got, want)
		}
	}

	w3.stop()
	eventually(t, "it has machines, so it is refused", func() bool {
		_, got := evict("w3", false)
		return got == codes.FailedPrecondition
	})
	if got := len(c.nodes["w2"].list("web")); got != 1 {
		t.Errorf("%d machines after refusals", got)
	}
	eventually(t, "its node is known to be down, and it is evicted", func() bool {
		r, got := evict("w3", true)
		return got == codes.OK && r.GetMachines() == 1 && r.GetBoot() > 0
	})
	if _, got := evict("w3", true); got != codes.NotFound {
		t.Errorf("evicted twice: %v", got)
	}
	for _, name := range []string{"w1", "w2"} {
		eventually(t, "its machines are gone on "+name, func() bool { return len(c.nodes[name].list("web")) == 0 })
	}

	asks := func(n *node) func() bool {
		return func() bool { return n.warns("Worker w3 was evicted", "firebreak machine confirm") }
	}
	back := c.start("w3")
	eventually(t, "it asks its daemon", asks(back))
	for _, n := range []*node{back, c.nodes["w1"]} {
		eventually(t, n.name+" has its machines again", func() bool { return len(n.list("web")) == 1 })
	}
	eventually(t, "it is draining as before", func() bool {
		rows, _, err := c.nodes["w1"].query(`SELECT worker FROM fleet_workers WHERE worker = 'w3' AND state = 'draining'`)
		return err == nil && len(rows) == 1
	})
	back.stop()
	if err := os.Remove(filepath.Join(c.dir, "w3", "unconfirmed.json")); err != nil { // as if it had crashed before it wrote the file
		t.Fatal(err)
	}
	back = c.start("w3")
	eventually(t, "it asks its daemon after a restart", asks(back))
	eventually(t, "it is a worker like others", func() bool {
		_, err := back.reconcile(true, mach("m3", "web"))
		return err == nil && has(c.nodes["w1"], "m3")
	})
	if asks(back)() {
		t.Errorf("alarms after the list: %q", back.status().GetAlarms())
	}
}

// The last node of a region is ready even if its seeds no longer run, and after a
// restart.
func TestLastNodeAnswersForItsRegionOnceTheOthersAreEvicted(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	c.nodes["w2"].stop()
	last := c.nodes["w1"]
	admin := adminv1.NewAdminServiceClient(last.conns[0])
	eventually(t, "the other is evicted", func() bool {
		_, err := admin.EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: "w2"})
		return err == nil
	})
	last.stop()
	last = c.start("w1") // with the evicted node as its seed
	eventually(t, "its answers are live", func() bool { return last.status().GetFit() })
}

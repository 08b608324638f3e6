package region_test

import (
	"slices"
	"testing"

	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestPublishNamesAMachineThatWasDestroyedElsewhere(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	c.together()
	w1, w2 := c.nodes["w1"], c.nodes["w2"]
	after := w1.publish(mach("job", "web")).GetPoints()
	w2.list("web", after...)
	if _, err := w2.daemon.Destroy(minute(t), &regionv1.DestroyRequest{Id: "job"}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the worker that has it is told", func() bool {
		return slices.Equal(w1.publish(mach("job", "web")).GetDestroyed(), []string{"job"})
	})
}

// The machine's host is down, and the node that wrote the destroy is evicted before it returns.
func TestADestroyedMachineSurvivesAnEviction(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2", "w3")
	c.together()
	w1, w2, w3 := c.nodes["w1"], c.nodes["w2"], c.nodes["w3"]
	after := w3.publish(mach("job", "web")).GetPoints()
	w1.list("web", after...)
	w2.list("web", after...)
	w3.stop()
	destroyed, err := w2.daemon.Destroy(minute(t), &regionv1.DestroyRequest{Id: "job"})
	if err != nil {
		t.Fatal(err)
	}
	w1.list("web", destroyed.GetWritten().GetPoints()...)
	w2.stop()
	eventually(t, "w2 is evicted", func() bool {
		_, err := adminv1.NewAdminServiceClient(w1.conns[0]).EvictWorker(minute(t), &adminv1.EvictWorkerRequest{Worker: "w2"})
		return err == nil
	})
	if rows, _, err := w1.query(`SELECT id FROM fleet_current`); err != nil || len(rows) > 0 {
		t.Fatalf("the current machines are %v: %v", rows, err)
	}
	w3 = c.start("w3")
	eventually(t, "the worker that has it is told", func() bool {
		return slices.Equal(w3.publish(mach("job", "web")).GetDestroyed(), []string{"job"})
	})
}

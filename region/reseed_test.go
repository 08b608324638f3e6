package region_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
)

// After a reseed, a host returns with an old image of its disk. Its configuration file
// has the new generation, but its database stores the old one, so no peer accepts its
// abandoned rows. The command in the alarm makes the node start with an empty database.
func TestOldDiskImageStaysOutOfAReseededRegion(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1", "w2")
	w1, w2 := c.nodes["w1"], c.nodes["w2"]
	w2.publish(mach("old", "web"))
	w1.stop()
	w2.stop()
	if err := os.RemoveAll(filepath.Join(c.dir, "w1")); err != nil {
		t.Fatal(err)
	}
	again := func(name string) *node {
		old, cfg := c.nodes[name], c.config(name)
		cfg.Generation = gossip.Generation{Number: 2, Bits: 8}
		cfg.Gossip, cfg.GRPC, cfg.Seeds = old.addr.Gossip, old.addr.GRPC, nil
		if name != "w1" {
			cfg.Seeds = []string{c.nodes["w1"].addr.Gossip}
		}
		return c.startWith(name, cfg)
	}
	w1, w2 = again("w1"), again("w2")
	if g := w2.status().GetGeneration(); g.GetNumber() != 1 || g.GetBits() != 7 {
		t.Errorf("the old disk runs in generation %v", g)
	}
	if !w2.warns("generation 1-0000000000000007", "firebreak region reseed iad --join "+w2.addr.GRPC) {
		t.Errorf("alarms %q", w2.status().GetAlarms())
	}

	// The command calls this method.
	now := &clusterv1.Generation{Number: 2, Bits: 8}
	operator := w2.dial(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "op"})
	if _, err := operator.Reseed(minute(t), &regionv1.ReseedRequest{Generation: now, Back: now}, grpc.WaitForReady(true)); err != nil {
		t.Fatal(err)
	}
	if err := <-w2.done; !errors.Is(err, region.ErrRestart) {
		t.Fatalf("the node ended with %v", err)
	}
	w2.cancel = nil
	w2 = again("w2")
	if n := w2.status().GetFacts().GetCrashes(); n > 0 {
		t.Errorf("the restart counts as %d crashes", n)
	}
	w1.publish(mach("new", "web"))
	eventually(t, "the node has what its region has", func() bool { ms := w2.list("web"); return len(ms) == 1 && ms[0].GetId() == "new" })
	if got := w1.list("web"); len(got) != 1 || w2.warns("--join") {
		t.Errorf("w1 has %v, alarms of w2 %q", got, w2.status().GetAlarms())
	}
}

// A host's image may have the generation from before a reseed.
func TestANodeWithoutDataTakesTheGenerationOfItsPeers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	c.nodes["w1"].reseedInPlace()
	w1 := c.start("w1")
	w1.publish(mach("m", "web"))
	w2 := c.start("w2")
	if err := <-w2.done; !errors.Is(err, region.ErrRestart) {
		t.Fatalf("the node ended with %v", err)
	}
	w2.cancel = nil
	w2 = c.start("w2")
	eventually(t, "the node has what its region has", func() bool { return len(w2.list("web")) == 1 })
	if g := w2.status().GetGeneration(); g.GetNumber() != 2 || w2.warns("generation") {
		t.Errorf("it runs in generation %v, with the alarms %q", g, w2.status().GetAlarms())
	}
}

// Its peers do not know its address, so it learns of the reseed only from their refusals.
func TestANodeWithDataNeverTakesTheGenerationOfItsPeers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "w1")
	c.nodes["w1"].reseedInPlace()
	c.start("w1")
	alone := c.config("w2")
	alone.Seeds = nil
	w2 := c.startWith("w2", alone)
	w2.publish(mach("old", "web"))
	w2.stop()
	w2 = c.start("w2")
	eventually(t, "it waits for an operator", func() bool { return w2.warns("--join") })
	w2.stop() // it fails the test if the node has asked for a restart
	if g := c.start("w2").status().GetGeneration(); g.GetNumber() != 1 {
		t.Errorf("it runs in generation %v", g)
	}
}

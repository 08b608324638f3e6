package watch_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
	"github.com/firebreak-dev/firebreak/region/table"
)

var oldMachine = machineindex.Key{Worker: "w2", ID: "old"}

func onPort80(worker fleet.Worker, id, app string) table.Machine {
	m := mach(id, app)
	m.Worker = worker
	m.Services = []table.Service{{Port: 80}}
	return m
}

// startWithOldMachine starts a node that has the row of oldMachine, of the app api.
func startWithOldMachine(t *testing.T) *node {
	n := start(t, &memstore.Disk{})
	n.remote(record.Incarnation{Node: "w2", Boot: 1, Bits: 2}, 1, machineRecord(t, onPort80("w2", "old", "api")))
	return n
}

func TestVirtualHostsShareAPortUnlessANodeIsDeadOrUnknown(t *testing.T) {
	onlySelf := map[fleet.Worker]bool{"w1": true}
	for name, c := range map[string]struct {
		alive map[fleet.Worker]bool // nil once this node has started
		other evidence.Node
		want  fleet.MachineID
	}{
		"the other node runs":         {nil, evidence.NodeUp, ""},
		"it cannot write":             {nil, evidence.NodeUnwritable, ""},
		"it restarts":                 {nil, evidence.NodeRestarting, ""},
		"it restarts after a meeting": {onlySelf, evidence.NodeRestarting, ""},
		"it has not been met":         {onlySelf, evidence.NodeUp, "new"},
		"it is dead":                  {nil, evidence.NodeDown, "new"},
		"its host has expired":        {nil, evidence.NodeExpired, "new"},
	} {
		n := startWithOldMachine(t)
		n.put(onPort80("w1", "new", "billing"))
		n.hub.SetAlive(c.alive)
		n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w2": c.other})
		if by := n.hub.DisplacedBy(oldMachine); by != c.want {
			t.Errorf("%s: its machine is displaced by %q, want %q", name, by, c.want)
		}
	}
}

func TestResumeTellsOfADisplacementByAnotherApp(t *testing.T) {
	n := startWithOldMachine(t)
	n.hub.SetSuspects(map[fleet.Worker]evidence.Node{"w2": evidence.NodeDown})
	c := n.watch(app(1, "api"))
	_, position := c.until(synced)
	c.end()

	n.put(onPort80("w1", "new", "billing"))
	got, _ := n.watch(app(1, "api", position...)).until(synced)
	want(t, got, "+old suspect unroutable", "synced")
}

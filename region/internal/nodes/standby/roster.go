package standby

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Roster combines the workers' rows with the membership. Set all exported fields before the first
// call. Safe for concurrent use.
type Roster struct {
	Self      fleet.Worker
	Workers   func() []table.Worker // returns the rows of fleet_workers
	Peers     func() []mesh.Peer    // returns the peers that membership knows
	Readiness *readiness.Monitor

	mu        sync.Mutex
	downSince map[fleet.Worker]time.Time // of the nodes that were down at the last call
}

// Nodes returns the nodes of the region by name, including this one. A node is down since the first
// call that found it so.
func (r *Roster) Nodes() []Node {
	workers := r.Workers()
	nodes := make([]Node, 0, len(workers)+1)
	index := make(map[fleet.Worker]int, len(workers)+1)
	entry := func(name fleet.Worker) *Node {
		if _, ok := index[name]; !ok {
			index[name] = len(nodes)
			nodes = append(nodes, Node{Name: name})
		}
		return &nodes[index[name]]
	}
	for _, w := range workers {
		*entry(w.Worker) = Node{Name: w.Worker, HasRow: true, Address: w.Gateway, Locality: w.Locality, Draining: w.Draining()}
	}
	ready := r.Readiness.FitGateways()
	for _, p := range r.Peers() {
		n := entry(fleet.Worker(p.Node))
		n.Alive = p.IsAlive()
		n.Announced = n.Alive && p.Gateway != ""
		n.Stopped = p.State == mesh.Restarting || p.State == mesh.Draining
		n.Ready = slices.Contains(ready, p.Node)
	}
	self := entry(r.Self)
	self.Alive = true
	self.Ready = r.Readiness.IsFit()

	nodes = slices.DeleteFunc(nodes, func(n Node) bool { return !n.Alive && !n.HasRow })
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	r.setDownFor(nodes)
	return nodes
}

func (r *Roster) setDownFor(nodes []Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	down := make(map[fleet.Worker]time.Time, len(r.downSince))
	for i, n := range nodes {
		if !n.Alive {
			down[n.Name] = cmp.Or(r.downSince[n.Name], now)
			nodes[i].DownFor = now.Sub(down[n.Name])
		}
	}
	r.downSince = down
}

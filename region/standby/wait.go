package standby

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/beat"
	"github.com/firebreak-dev/firebreak/region/table"
)

const checkInterval = time.Second

// Standby applies the rule on a running node. Set all fields before the call of Wait.
type Standby struct {
	Self    fleet.Worker
	Workers func() []table.Worker // returns the rows of fleet_workers
	Peers   func() []mesh.Peer    // returns the peers that membership knows
	Fit     func() bool
	// CatchUp returns nil once this node has received all that the live nodes had at the call.
	CatchUp func(context.Context) error
}

// Wait returns nil when this node should become a gateway, or the error of ctx.
func (s *Standby) Wait(ctx context.Context) error {
	var core Core
	began := time.Now()
	due := func(v View) bool { return core.Due(time.Since(began), v) }
	for {
		v := s.view()
		if v.Self.Gateway { // it has taken over before this start
			return nil
		}
		// The beats of all hosts coincide. The random pause separates two nodes that are due at the
		// same beat, so that the later one sees the takeover of the other.
		if due(v) && backoff.Wait(ctx, rand.N(checkInterval)) == nil && s.CatchUp(ctx) == nil && due(s.view()) {
			return nil
		}
		select {
		case <-beat.Next(checkInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// view combines the workers' rows with the membership. A live peer announces that it is a gateway
// before its row says so.
func (s *Standby) view() View {
	nodes := map[fleet.Worker]Node{}
	for _, w := range s.Workers() {
		nodes[w.Worker] = Node{Name: w.Worker, Gateway: w.Gateway != "", Draining: w.Draining()}
	}
	for _, p := range s.Peers() {
		if name := fleet.Worker(p.Node); p.IsAlive() {
			row := nodes[name]
			nodes[name] = Node{Name: name, Gateway: row.Gateway || p.Gateway != "", Alive: true, Draining: row.Draining}
		}
	}
	v := View{Self: nodes[s.Self], Fit: s.Fit()}
	v.Self.Name = s.Self // it may have no row yet
	delete(nodes, s.Self)
	for _, n := range nodes {
		v.Others = append(v.Others, n)
	}
	return v
}

package standby

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

const checkInterval = time.Second

// Standby applies the rule on a running node. Set all fields before the call of Run.
type Standby struct {
	Roster   *Roster
	Newcomer func() bool            // see View
	Outdated func() bool            // reports whether the region was reseeded without this node
	Changed  func() <-chan struct{} // returns a channel that is closed when this node's readiness changes
	// CatchUp returns once this node has tried to receive all that the live nodes had at the call.
	CatchUp func(context.Context) error

	TakeOver, StepDown func(context.Context) error // an error ends Run
}

// Run changes the node's role whenever that is due, until ctx ends.
func (s *Standby) Run(ctx context.Context) error {
	var core Core
	began := time.Now()
	for {
		changed := s.Changed()
		v := s.view()
		due := core.resumes(v)
		if !due && core.Due(time.Since(began), v) && !s.Outdated() {
			_ = s.CatchUp(ctx) // the next view shows the outcome
			v = s.view()
			due = core.Due(time.Since(began), v)
		}
		if due && ctx.Err() == nil {
			change := s.StepDown
			if core.Switch(v) {
				change = s.TakeOver
			}
			if err := change(ctx); err != nil {
				return err
			}
		}
		select {
		case <-beat.Next(checkInterval):
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *Standby) view() View {
	nodes := s.Roster.Nodes()
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == s.Roster.Self })
	self := nodes[i]
	return View{Self: self, Others: slices.Delete(nodes, i, i+1), Newcomer: s.Newcomer()}
}

package proof

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// churn replaces the machines of dayApps in region near, in turn.
type churn struct {
	stage *stage
	made  atomic.Int64        // machines so far
	ids   [][]fleet.MachineID // by worker, owned by run; machine i is of app i % len(dayApps)
}

// machinesOfApp is the number of an app's machines on each worker. Each then runs for 40 s, which is longer
// than it may be missing at a proxy. A shorter life would hide the delay.
const machinesOfApp = 20

// newChurn starts the machines.
func newChurn(ctx context.Context, s *stage) (*churn, error) {
	c := &churn{stage: s}
	for _, n := range s.Plan().In(near) {
		var ids []fleet.MachineID
		for _, app := range slices.Repeat(dayApps, machinesOfApp) {
			m := c.machine(app, "m-")
			if err := s.tell(ctx, n, m); err != nil {
				return nil, err
			}
			ids = append(ids, m.ID)
		}
		c.ids = append(c.ids, ids)
	}
	return c, nil
}

// machine returns the start of a new machine. Its id is the prefix and a number.
func (c *churn) machine(app, prefix string) devfleet.Change {
	return devfleet.Change{ID: fleet.MachineID(fmt.Sprint(prefix, c.made.Add(1))), App: fleet.App(app)}
}

// run makes this many changes a second until stop is closed. Only one call may run at a time.
func (c *churn) run(ctx context.Context, perSecond float64, stop <-chan struct{}) error {
	var g errgroup.Group
	limit := devfleet.Rate(time.Now(), perSecond/2) // a replacement is two changes
	for w, n := range c.stage.Plan().In(near) {
		g.Go(func() error {
			ids := c.ids[w]
			for turn := w * len(dayApps) / len(c.ids); limit.Wait(ctx) == nil; turn++ {
				select {
				case <-stop:
					return nil
				default:
				}
				i, next := turn%len(ids), c.machine(dayApps[turn%len(dayApps)], "m-")
				if err := c.stage.tell(ctx, n, next, devfleet.Change{ID: ids[i], Gone: true}); err != nil {
					return err
				}
				ids[i] = next.ID
			}
			return nil
		})
	}
	return g.Wait()
}

package fault

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// StormApp is the app of the machines that a storm writes.
const StormApp = fleet.App("storm")

// A storm writes a hundred times the region's share of ordinary changes, and at least 200
// machines a second.
const (
	stormFactor = 100
	stormLeast  = 200.0 // writes per second
	stormIDs    = 20    // machines on each worker, which it writes again and again
	stormTick   = 20 * time.Millisecond
)

// storm writes the same machines again and again until calm is called. A slow daemon makes
// it slower.
func (f *Faults) storm(_ context.Context, in injection) error {
	w, workers := f.cfg.World, f.workers(in.nodes)
	share := f.cfg.Rate / float64(len(w.Plan().Places()))
	perSecond := max(stormLeast/float64(len(workers)), stormFactor*share)
	for _, worker := range workers {
		s := written{worker: worker}
		for i := range stormIDs {
			s.ids = append(s.ids, fleet.MachineID(fmt.Sprintf("storm-%d-%d", worker, i+1)))
		}
		f.written = append(f.written, s)
		limit, next := devfleet.Rate(w.Now(), perSecond), 0
		f.storms = append(f.storms, w.Repeat(stormTick, func(ctx context.Context) error {
			for now := w.Now(); limit.AllowN(now, 1); next++ {
				if err := w.Offer(ctx, worker, devfleet.Change{ID: s.ids[next%len(s.ids)], App: StormApp}); err != nil {
					return err
				}
			}
			return nil
		}))
	}
	return nil
}

// calm ends all storms.
func (f *Faults) calm() {
	for _, stop := range f.storms {
		stop()
	}
	f.storms = nil
}

package explain

import (
	"context"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/appwatch"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
)

// passedWithin limits fetchPassed.
const passedWithin = 3 * time.Second

// fetchPassed returns the machines of an app that a router gives foreign proxies as routable, by region,
// worker and id. During a hold, these differ from the newest rows. It returns nil if it cannot find out.
func fetchPassed(ctx context.Context, c *client.Client, app string) map[[3]string]bool {
	ctx, cancel := context.WithTimeout(ctx, passedWithin)
	defer cancel()
	passed := map[[3]string]bool{}
	synced := false
	err := appwatch.App(ctx, c, appwatch.Config{App: app, Once: true, Lost: func(error) {}, Handle: func(e appwatch.Event) error {
		if m := e.Machine; m != nil {
			passed[[3]string{e.Region, m.Worker, m.ID}] = m.Routable
		}
		synced = e.Event == "app_synced"
		return nil
	}})
	if err != nil || !synced {
		return nil
	}
	return passed
}

// markHeld finds the routable machines whose latest change is held. A hold does not concern an edge of the
// machine's own region, unless it names that edge.
func (a *Answer) markHeld(v *view) {
	for i := range a.Machines {
		m := &a.Machines[i]
		at := slices.IndexFunc(v.holds, func(h canaryadmin.Hold) bool { return h.Names(m.Region, m.Worker, m.ID) })
		if at < 0 || !m.Routable {
			continue
		}
		hold, pool := v.holds[at], v.app.Pool
		switch {
		case pool != nil && pool.Home == m.Region && !slices.Contains(hold.Proxies, pool.Edge):
		case v.passed[[3]string{m.Region, m.Worker, m.ID}]:
			m.holdNote = "; some proxies have at most an earlier version: " + hold.Why()
		default:
			m.Held = true
			m.holdNote = "held back: " + hold.Why()
		}
	}
}

// explainHeld corrects the traffic and the reasons of the machines that markHeld has found. The router
// computes a pool from the newest rows, so its shares include them.
func (a *Answer) explainHeld() {
	inPool := false
	for i := range a.Machines {
		m := &a.Machines[i]
		if !m.Held {
			m.Because += m.holdNote
			continue
		}
		inPool = inPool || m.Traffic
		m.Traffic = false
		m.Because = m.holdNote
		m.AgeMS = 0
		if a.Pool != nil {
			a.dropFromPool(m)
		}
	}
	if inPool {
		a.Warnings = append(a.Warnings, "the pool's numbers count machines that are held back; the edge gives their share to other machines or regions")
	}
}

func (a *Answer) dropFromPool(m *Machine) {
	for i := range a.Pool.Machines {
		if at := &a.Pool.Machines[i]; at.Region == m.Region && at.Worker == m.Worker && at.ID == m.ID {
			at.Listed = false
			at.Share = 0
			at.Because = m.Because
		}
	}
}

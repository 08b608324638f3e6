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

// fetchPassed returns the machines of an app that a router gives its proxies as routable, by region,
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

// markHeld finds the routable machines whose latest change the router keeps from its proxies. A hold
// names only the suspects; later machines of the app wait behind them.
func (a *Answer) markHeld(v *view) {
	for i := range a.Machines {
		m := &a.Machines[i]
		named := slices.IndexFunc(v.holds, func(h canaryadmin.Hold) bool {
			return h.Region == m.Region && h.Worker == m.Worker && h.Machine == m.ID
		})
		waits := slices.ContainsFunc(v.holds, func(h canaryadmin.Hold) bool { return h.App == a.App && h.Region == m.Region && !h.Denied })
		hasPassed := v.passed[[3]string{m.Region, m.Worker, m.ID}]
		switch {
		case !m.Routable:
		case named >= 0 && hasPassed:
			m.holdNote = "; proxies use an earlier version: " + v.holds[named].Why()
		case named >= 0:
			m.Held = true
			m.holdNote = "held back: " + v.holds[named].Why()
		case waits && v.passed != nil && !hasPassed:
			m.Held = true
			m.holdNote = "held back: it waits behind a change that has not passed a canary"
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

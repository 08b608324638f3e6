package contain

import (
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// homeLog is what one run has seen at the proxies of the observed region.
type homeLog struct {
	pools     int           // versions of healthy pools
	breach    error         // the first foreign machine in a healthy pool, or the first hang
	keptOutAt time.Duration // when a healthy pool last left out a machine of the faulted region
}

// recordPool checks and records the pool of an app at a proxy whose home is the observed region.
// While the app is not healthy there, foreign machines are allowed, and are left out of the record.
func (p *proxy) recordPool(app string) {
	w := p.world
	candidates := candidatesOf(p.catalog[app])
	isHealthy := isHealthyAtHome(candidates)
	if text := textOf(p.endpoints(app, observed)); p.changes(app, text) {
		w.note(atHomes, observed, p.name, "routes "+app+" to", text)
		if isHealthy {
			w.homes.pools++
		}
	}
	if !isHealthy {
		return
	}
	if foreign := p.endpoints(app, faulted); len(foreign) > 0 {
		p.breach(fmt.Sprintf("routes %s, which is healthy at home, to %v", app, foreign))
	}
	if slices.ContainsFunc(candidates, func(e core.Endpoint) bool { return fleet.Region(e.Region) == faulted }) {
		w.homes.keptOutAt = w.Now()
	}
}

// breach records that the proxy did something that its home or the border must prevent.
func (p *proxy) breach(what string) {
	if w := p.world; w.homes.breach == nil {
		w.homes.breach = fmt.Errorf("%v [%s] %s %.600s", w.Now(), atHomes, p.name, what)
	}
}

func candidatesOf(app *core.App) []core.Endpoint {
	switch {
	case app == nil:
		return nil
	case app.Candidates == nil:
		return app.Endpoints
	}
	return app.Candidates
}

// isHealthyAtHome reports whether the observed region answers and has a started machine. No
// simulated machine fails a check. It does not use package endpoint, whose rule is under test.
func isHealthyAtHome(candidates []core.Endpoint) bool {
	return slices.ContainsFunc(candidates, func(e core.Endpoint) bool { return fleet.Region(e.Region) == observed && !e.Silent })
}

// firstBreach returns the breach of either run, or nil.
func firstBreach(with, without *log) error {
	if with.homes.breach != nil {
		return fmt.Errorf("with the event: %w", with.homes.breach)
	}
	if without.homes.breach != nil {
		return fmt.Errorf("without the event: %w", without.homes.breach)
	}
	return nil
}

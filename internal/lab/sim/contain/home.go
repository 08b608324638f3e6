package contain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// maxLagAtHome is how long the two runs may disagree about a pool at a proxy whose home is the
// observed region. The canaries' timing may differ by a few round trips. So in one run a change can
// miss its verdict, and apply after a second. Proxies that hang elsewhere do not extend that.
const maxLagAtHome = 1500 * ms

// notHealthy begins a record that must be equal in both runs, but does not count as a healthy pool.
const notHealthy = "not healthy at home: "

// homeLog is what one run has recorded at the proxies whose home is the observed region.
type homeLog struct {
	pools     map[string][]record // the versions of each app's pool at each proxy
	breach    error               // the first foreign machine in a healthy pool, or the first hang
	keptOutAt time.Duration       // when a healthy pool last left out a machine of the faulted region
}

// home returns the home of the proxy, or "" if it has none.
func (p *proxy) home() fleet.Region {
	if p.router.homes {
		return p.region
	}
	return ""
}

// recordPool checks and records the pool of an app, if the proxy's home is the observed region.
// While the app is not healthy there, foreign machines are allowed, and are left out of the record.
func (p *proxy) recordPool(app fleet.App) {
	if p.home() != observed {
		return
	}
	candidates := candidatesOf(p.catalog[string(app)])
	if !isHealthyAtHome(candidates) {
		p.setPool(app, fmt.Sprint(notHealthy, p.routes(app)))
		return
	}
	if foreign := p.endpoints(string(app), faulted); len(foreign) > 0 {
		p.breach(fmt.Sprintf("routes %s, which is healthy at home, to %v", app, foreign))
	}
	if slices.ContainsFunc(candidates, func(e core.Endpoint) bool { return fleet.Region(e.Region) == faulted }) {
		p.world.homes.keptOutAt = p.world.Now()
	}
	p.setPool(app, fmt.Sprint(p.routes(app)))
}

func (p *proxy) setPool(app fleet.App, text string) {
	if p.lead.isAhead {
		text = anyData
	}
	pools := p.world.homes.pools
	name := fmt.Sprint(app, " at ", p.name)
	if now := p.world.Now(); text != dataAt(pools[name], now) {
		pools[name] = append(pools[name], record{at: now, data: text})
	}
}

// lead says whether a proxy has taken rows from the router that its node lacks. It then keeps them, so its
// pools are not compared: in the other run it may not be the canary, or may hear its node first.
type lead struct {
	taken   []takenRow
	isAhead bool
}

type takenRow struct {
	worker string
	at     claim.Position
}

// noteTaken notes a row of the home that the proxy tries, or gets while no ready node is its source.
func (p *proxy) noteTaken(msg *routerv1.WatchResponse) {
	if p.home() == observed && (msg.GetOnTrial() || p.node == nil || !p.node.isSource) {
		worker := cmp.Or(msg.GetMachine().GetWorker(), msg.GetGone().GetWorker())
		p.lead.taken = append(p.lead.taken, takenRow{worker, claim.PositionOf(msg.GetWorkerPosition())})
	}
}

// updateLead records all pools when the proxy gets ahead of its node, and when the node catches up.
func (p *proxy) updateLead() {
	isAhead := p.node != nil && slices.ContainsFunc(p.lead.taken, func(r takenRow) bool { return p.node.positions[r.worker].Before(r.at) })
	if isAhead != p.lead.isAhead {
		p.lead.isAhead = isAhead
		for _, app := range apps {
			p.recordPool(app)
		}
	}
}

// breach records that the proxy did something that its home must prevent.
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

// compareHomes compares the proxies whose home is the observed region, and adds the counts to r.
// Unlike compareTopics, it compares every app until the end of the run.
func (r *Row) compareHomes(with, without *log) error {
	for _, name := range keysOfBoth(with.homes.pools, without.homes.pools, cmp.Compare) {
		a := with.homes.pools[name]
		b := without.homes.pools[name]
		since, lag := longestDisagreement(a, b, with.now())
		if lag > maxLagAtHome {
			return fmt.Errorf("[%s] the runs disagree about the pool of %s for %v, and the limit is %v; at %v it is\n%s",
				atHomes, name, lag, maxLagAtHome, since, sideBySide(dataAt(a, since), dataAt(b, since)))
		}
		r.HomeLag = max(r.HomeLag, lag)
		for _, version := range a {
			if version.data != anyData && !strings.HasPrefix(version.data, notHealthy) {
				r.Pools++
			}
		}
	}
	return nil
}

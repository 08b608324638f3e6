package bordersim

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// history is what the properties remember of a proxy, over all its runs.
type history struct {
	deaths  map[*content]int // that each has caused
	strikes map[*content]int // deaths during its trial

	// The lowest port that each machine may still have, by what the proxy has seen. Ports only rise.
	floors, savedFloors map[fleet.MachineID]uint32

	homeWrites int // how many writes of its home it may have seen
	nodeLeftAt time.Duration
}

func newHistory() history {
	return history{deaths: map[*content]int{}, strikes: map[*content]int{}, savedFloors: map[fleet.MachineID]uint32{}}
}

func (h *history) save()    { h.savedFloors = maps.Clone(h.floors) }
func (h *history) restart() { h.floors = maps.Clone(h.savedFloors) }

func (h *history) see(id fleet.MachineID, port uint32, ended bool) {
	if ended {
		port = math.MaxUint32
	}
	h.floors[id] = max(h.floors[id], port)
}

// noteRows must be called with the rows of a node.
func (p *proxy) noteRows(isList bool, writes []write, has int) {
	p.history.homeWrites = max(p.history.homeWrites, has)
	for _, w := range writes {
		if p.node.ready && (!isList || !w.ended || p.contentOf(w.row) != nil) {
			p.history.see(w.row.ID, w.port, w.ended)
		}
	}
}

// noteMessage must be called with each message of a router.
func (p *proxy) noteMessage(msg *routerv1.WatchResponse) {
	h := &p.history
	if msg.GetRegion() == p.home.name {
		if p.node == nil || !p.node.ready {
			h.homeWrites = len(p.home.log)
		}
		if p.node != nil || p.Now() < h.nodeLeftAt+2*patience.Node {
			return // the router need not be its source
		}
		p.reached["a proxy follows a router at home"]++
	}
	if msg.GetOnTrial() {
		c := p.contentIn(msg.GetMachine().GetMetadata())
		p.main.tries = append(p.main.tries, c)
		if slices.Contains(c.victims, p) {
			delete(c.deserted, p.main.router) // it has returned
		}
	}
	if m := msg.GetMachine(); m != nil && !msg.GetOnTrial() && msg.GetRegion() != p.home.name {
		p.main.router.notePassed(p.contentIn(m.GetMetadata()))
	}
	if m := cmp.Or(msg.GetMachine(), msg.GetHeld().GetState()); m != nil {
		h.see(fleet.MachineID(m.GetId()), m.GetServices()[0].GetPort(), false)
	}
	if gone := msg.GetGone(); gone.GetEnded() {
		h.see(fleet.MachineID(gone.GetId()), 0, true)
	}
}

// notePassed must be called when a router sends a row abroad. It may do so without a trial if the row's home has
// no checking proxy, and none of its other proxies would load the row.
func (r *router) notePassed(c *content) {
	if r.noteVacancies(); r.guards.vacantAt[c.row.Topic] >= c.at && r.guards.unusedAt[c.row.Topic] >= c.at {
		c.untried = true
	}
}

// noteTries must be called when a proxy ends a stream.
func (c *conn) noteTries() {
	for _, tried := range c.tries {
		if withheld, onTrial := c.proxy.core.Trials.Status(tried.row); withheld || onTrial {
			c.proxy.lostTester[tried.row.Topic] = true
			tried.deserted[c.router] = cmp.Or(tried.deserted[c.router], c.proxy.hungAt, c.proxy.Now())
		}
	}
}

// noteDeath checks that no row kills a proxy a third time.
func (p *proxy) noteDeath(cause *content) {
	for _, c := range p.contents {
		if withheld, onTrial := p.core.Trials.Status(c.row); onTrial || withheld && p.hungBy != nil {
			p.history.strikes[c]++
		}
	}
	if cause == nil || p.hungBy != nil && p.hungBy != cause { // a proxy that hangs has died already
		return
	}
	p.reached["a row "+string(cause.harm)]++
	if p.hungBy != nil && p.contentOf(cause.row) != cause {
		return // it has left its trial, so it gets no strike
	}
	p.history.deaths[cause]++
	if p.history.deaths[cause] > 2 {
		p.failf("third death: %s dies of %v", p.name, cause)
	}
}

func (w *world) region(name string) *region {
	return w.regions[slices.IndexFunc(w.regions, func(r *region) bool { return r.name == name })]
}

func (p *proxy) withholds(row trial.Row) bool {
	withheld, _ := p.core.Trials.Status(row)
	return withheld
}

// checkApplied checks that the rows of a ready node apply at once, unless the proxy knows later ones.
func (p *proxy) checkApplied(writes []write, has int) {
	if has < p.history.homeWrites {
		p.reached["a node is behind its proxy"]++
		return
	}
	for _, w := range writes {
		if got := p.contentOf(w.row); got != w.served() && (w.served() == nil || !p.withholds(w.row)) {
			p.failf("late at home: %s has %v, and its node has sent %v", p.name, got, w.served())
		}
	}
}

func (p *proxy) contentOf(row trial.Row) *content {
	for _, c := range p.known[row.App] {
		if c.row == row {
			return c
		}
	}
	return nil
}

// checkInstall must be called when an app has changed.
func (p *proxy) checkInstall(app string, before []*content) {
	for _, c := range p.loaded[app] {
		if c.harm != harmless && c.row.Region != p.home.name && p.checks {
			p.checkVictim(c)
		}
	}
	for _, c := range p.known[app] {
		if c.port < p.history.floors[c.row.ID] {
			p.checkReturn(c)
		}
	}
	if len(before) > 0 && len(p.known[app]) == 0 && (app == hasty || app == patient) {
		p.checkGap(app)
	}
}

// checkVictim judges a proxy that loads a bad row of another region.
func (p *proxy) checkVictim(c *content) {
	if c.untried {
		p.reached["excused: no pool had a row at its trial abroad"]++
	}
	if c.untried || slices.Contains(c.victims, p) {
		return
	}
	c.victims = append(c.victims, p)
	allowed := 0
	for _, r := range p.routers {
		if r.noteVacancies(); r.guards.vacantAt[c.row.Topic] < c.at {
			continue
		}
		allowed++
		if r.started > c.at || c.hasSlept { // its trial may have begun anew
			allowed++
		}
		if leftAt, left := c.deserted[r]; left && p.Now() >= leftAt+patience.Return {
			p.reached["excused: a second foreign proxy, 30 s after the first has left"]++
			allowed++
		}
	}
	p.reached["a foreign proxy goes first"]++
	if allowed == 0 {
		p.failf("escape: %s loads %v", p.name, c)
	} else if len(c.victims) > allowed {
		p.failf("victims: %s is foreign proxy number %d that loads %v", p.name, len(c.victims), c)
	}
}

// checkReturn judges a proxy that has an address which it has seen end.
func (p *proxy) checkReturn(c *content) {
	if p.region(c.row.Region).misledAt < c.at || p.region(c.row.Region).misledAt == 0 {
		p.failf("old address: %s has %v again", p.name, c)
	}
	p.reached["excused: a ready source lags for 30 s"]++
}

// checkGap judges a proxy that has lost the last machine of an app that has only had deploys.
func (p *proxy) checkGap(app string) {
	_, withholds := p.core.Trials.WithheldSince()[app]
	switch {
	case withholds, slices.ContainsFunc(p.regions[0].machines(app), func(m write) bool { return p.history.strikes[m.content] > 0 }):
		p.reached["excused: a proxy has died during a deploy"]++
	case p.regions[0].misledAt > 0:
		p.reached["excused: a ready source lags for 30 s"]++
	case p.home.runs(app) && p.main != nil && p.main.router.gateways["r0"].isBehind():
		p.reached["excused: a gap at home, by a router whose ready gateway lags"]++
	case p.home.runs(app):
		p.failf("gap at home: %s has no machine of %s", p.name, app)
	case app == hasty:
	case p.troubledUntil+5*sec > p.deployedAt:
		p.reached["excused: a gap abroad during a fault"]++
	default:
		p.failf("gap abroad: %s has no machine of %s", p.name, app)
	}
}

// isCondemned reports whether a good row has been on trial at two deaths of one proxy.
func (w *world) isCondemned(c *content) bool {
	return slices.ContainsFunc(w.proxies, func(p *proxy) bool { return p.history.strikes[c] >= 2 })
}

// checkConverged checks that each proxy runs and has the truth, apart from the rows for which mayWait is true.
func (w *world) checkConverged(when string, mayWait func(*proxy, *content) bool) {
	for _, p := range w.proxies {
		if p.life == nil || p.hungBy != nil {
			w.failf("dead %s: %s does not serve; it hangs of %v", when, p.name, p.hungBy)
			return
		}
		for _, app := range p.watched {
			for _, r := range w.regions {
				for _, last := range lastWrites(r.log, app) {
					if got := p.contentOf(last.row); got != last.served() && (last.served() == nil || !mayWait(p, last.content)) {
						w.failf("diverged %s: %s has %v in place of %v", when, p.name, got, last.served())
					}
				}
			}
		}
	}
}

// mayWait reports whether a proxy may lack a row for as long as no person acts.
func (w *world) mayWait(p *proxy, c *content) bool {
	isBad := func(m write) bool { return m.harm != harmless }
	switch {
	case c.harm != harmless:
		return true
	case w.lostTester[c.row.Topic] && c.row.Region != p.home.name:
		w.reached["excused: a foreign proxy has not returned to its trial"]++
		return true
	case w.isCondemned(c):
		w.reached["excused: a good row was on trial at two deaths"]++
		return true
	}
	return c.row.Region != p.home.name && slices.ContainsFunc(w.region(c.row.Region).machines(c.row.App), isBad)
}

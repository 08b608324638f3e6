package bordersim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/trial"
)

// guards says when a router may take a region for one without a checking proxy: each of its proxies has said
// goodbye, or has been away or broken for patience.Return. It is kept apart from the gate, to test that.
type guards struct {
	awayUntil map[*proxy]time.Duration
	saved     []*proxy                      // those that counted when the router last wrote its file
	vacantAt  map[trial.Topic]time.Duration // when no proxy at home last counted for an app
	unusedAt  map[trial.Topic]time.Duration // when no foreign proxy could try it, or one said that no pool has it
}

func newGuards() guards {
	return guards{awayUntil: map[*proxy]time.Duration{}, vacantAt: map[trial.Topic]time.Duration{}, unusedAt: map[trial.Topic]time.Duration{}}
}

func (r *router) countsOn(p *proxy) bool {
	return r.Now() < r.guards.awayUntil[p] || slices.ContainsFunc(r.conns, func(c *conn) bool { return c.proxy == p && c.works })
}

func (r *router) saveGuards() {
	r.guards.saved = slices.DeleteFunc(slices.Clone(r.proxies), func(p *proxy) bool { return !r.countsOn(p) })
}

func (r *router) restoreGuards() {
	clear(r.guards.awayUntil)
	for _, p := range r.guards.saved {
		r.guards.awayUntil[p] = r.Now() + patience.Return
	}
}

// noteVacancies must be called before a proxy may begin to count, and before vacantAt is read.
func (r *router) noteVacancies() {
	for _, region := range r.regions {
		for _, app := range apps {
			guards := func(p *proxy) bool { return p.home == region && p.mayLoad(app) && r.countsOn(p) }
			if r.life != nil && !slices.ContainsFunc(r.proxies, guards) {
				r.guards.vacantAt[trial.Topic{Region: region.name, App: app}] = r.Now()
			}
			canTry := func(c *conn) bool { return c.works && c.proxy.home != region && slices.Contains(c.apps, app) }
			if r.life != nil && !slices.ContainsFunc(r.conns, canTry) {
				r.guards.unusedAt[trial.Topic{Region: region.name, App: app}] = r.Now()
			}
		}
	}
}

// noteRequest must be called before the router handles a request.
func (c *conn) noteRequest(req *routerv1.WatchRequest) {
	c.noteCheck(req.GetCheck())
	c.saidGoodbye = req.GetGoodbye() != nil
	if app := req.GetAddApp(); app != "" {
		c.router.noteVacancies()
		c.apps = append(c.apps, app)
	}
	a := req.GetTrialAnswer()
	delete(c.unanswered, trial.Topic{Region: a.GetRegion(), App: a.GetApp()})
	if a.GetUntested() && a.GetRegion() != c.proxy.home.name {
		c.router.guards.unusedAt[trial.Topic{Region: a.GetRegion(), App: a.GetApp()}] = c.router.Now()
		for _, tried := range c.tries { // the router does not send it again if it passes
			if tried.row.Region == a.GetRegion() && tried.row.App == a.GetApp() {
				c.router.notePassed(tried)
			}
		}
	}
}

// noteCheck takes what a proxy says about its check, which may be nil.
func (c *conn) noteCheck(state *routerv1.CheckState) {
	if state == nil {
		return
	}
	r := c.router
	r.noteVacancies()
	works := state.GetChecks() && !state.GetLate()
	if works {
		delete(r.guards.awayUntil, c.proxy)
	} else if c.works && !c.saidGoodbye {
		r.guards.awayUntil[c.proxy] = r.Now() + patience.Return
	}
	c.works = works
}

package contain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/plan"
)

const (
	queryTime = 2 * time.Second
	maxAsks   = 4 // questions to one region at a time; so few that a silent region uses them up
)

// client asks router-1 for the machines of apps, and where apps run. It also does what package
// router does around package plan.
type client struct {
	world  *world
	asked  int
	limits map[fleet.Region]*limits
}

// limits are a router's limits for the questions to one region.
type limits struct {
	breaker  plan.Breaker
	inFlight *int
	asked    int // each question goes to the next gateway
}

func newClient(w *world) *client {
	c := &client{world: w, limits: map[fleet.Region]*limits{}}
	for _, region := range regions {
		if c.limits[region] = (&limits{inFlight: new(int)}); w.mutant == sharedBudget {
			c.limits[region].inFlight = c.limits[regions[0]].inFlight
		}
	}
	return c
}

// answer is the share of one region in the result of a question.
type answer struct {
	part      coverage.Part
	rows      []string
	newestEnd time.Time // when a machine of the app last ended there; zero for never
}

// question is a query or a lookup.
type question struct {
	world   *world
	name    string
	answers []answer
}

// ask begins the next question: two queries, then a lookup.
func (c *client) ask() {
	w := c.world
	c.asked++
	app := pick(w.Stream("questions"), apps)
	var statuses []directory.AppStatus
	for _, region := range regions {
		statuses = append(statuses, w.appStatus(region, app))
	}
	what, p := "query", plan.ForApp(statuses)
	if c.asked%3 == 0 {
		if what, p = "lookup", plan.ForLookup(statuses); w.mutant == asksConfirmed && len(p.Ask) > 0 {
			p = plan.Plan{Ask: regions}
		}
	}
	q := &question{world: w, name: fmt.Sprintf("%s %d of %s", what, c.asked, app)}
	if !directory.Lists(statuses) {
		q.countUnlisted(&p, statuses)
	}
	for _, part := range p.NotAsked {
		q.add(answer{part: part, rows: []string{fmt.Sprint("class ", w.appStatus(part.Region, app).Class)}})
	}
	for _, region := range p.Ask {
		c.askRegion(region, app, q.add)
	}
}

// countUnlisted takes out of a plan the regions that it asks only because the directory has the app nowhere.
// That depends on all regions, so these questions count as crossing. The directory's word is still compared.
func (q *question) countUnlisted(p *plan.Plan, statuses []directory.AppStatus) {
	for _, st := range statuses {
		if i := slices.Index(p.Ask, st.Region); i >= 0 && st.Part.State == coverage.Pruned {
			q.world.touch(atQueries, q.name, "asks", st.Region)
			p.Ask = slices.Delete(slices.Clone(p.Ask), i, i+1)
			p.NotAsked = append(p.NotAsked, st.Part)
		}
	}
}

// askRegion asks a gateway for the machines of an app, within the region's limits. It calls done once.
func (c *client) askRegion(region fleet.Region, app fleet.App, done func(answer)) {
	w, l := c.world, c.limits[region]
	failed := func(s coverage.State) answer { return answer{part: coverage.Part{Region: region, State: s}} }
	l.asked++
	g := w.gatewayOf(region, l.asked)
	switch {
	case *l.inFlight >= maxAsks:
		done(failed(coverage.Refused))
		return
	case g == nil || !l.breaker.Allow(w.Instant()):
		done(failed(coverage.Unreachable))
		return
	}
	*l.inFlight++
	call := &kernel.Life{}
	finish := func(a answer) {
		call.End()
		*l.inFlight--
		if region == faulted {
			w.measureAnswer(g, a.part)
		}
		l.breaker.Record(a.part.State != coverage.Timeout, w.Instant(), w.Stream("breaker of "+string(region)).Float64())
		done(a)
	}
	w.After(queryTime, call, func() { finish(failed(coverage.Timeout)) })
	if !g.Up() {
		return // a dead host is silent
	}
	s := w.Net.Session("router-1", string(g.Name), call, g.Life, "query")
	s.Send(false, func() {
		w.note(atGateways, region, string(g.Name), "is asked for", string(app))
		a := g.answer(app)
		s.Send(true, func() { finish(a) })
	})
}

func (g *gateway) answer(app fleet.App) answer {
	g.read()
	a := answer{part: g.part()}
	for _, key := range slices.Sorted(maps.Keys(g.claims[app])) {
		if m := g.claims[app][key]; m.GetCurrent() {
			a.rows = append(a.rows, key+" "+m.GetImage())
		}
	}
	if at, ok := g.endedAt[app]; ok {
		a.newestEnd = g.world.Epoch.Add(at)
	}
	return a
}

// add streams the answer of a region to the client, and ends the question after the last one.
func (q *question) add(a answer) {
	w := q.world
	if q.answers = append(q.answers, a); w.mutant != waitsForAll {
		q.stream(a)
	}
	if len(q.answers) < len(regions) {
		return
	}
	var parts []coverage.Part
	var newestEnd time.Time
	var summary []any
	for _, a := range q.answers {
		if parts = append(parts, a.part); a.newestEnd.After(newestEnd) {
			newestEnd = a.newestEnd
		}
		if w.mutant == waitsForAll {
			q.stream(a)
		}
		if a.part.Region == faulted {
			summary = append(summary, a.rows, a.part.Withheld)
		}
	}
	// The end of an answer sums up all regions, so it may differ.
	for _, p := range plan.RecheckPruned(parts, newestEnd, w.Instant().Time()) {
		summary = append(summary, p.State)
	}
	w.touch(atQueries, q.name, summary)
}

func (q *question) stream(a answer) {
	q.world.note(atQueries, a.part.Region, "client", q.name, fmt.Sprint(a.part, a.rows))
}

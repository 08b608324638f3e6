package core

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/evidence"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/probe"
)

// probes connects a Core to its Prober. The zero value probes nothing.
type probes struct {
	prober *probe.Prober
	start  time.Time     // of the clock
	clock  time.Duration // above zero

	due     map[string]struct{}      // apps whose machines may have become confirmed or unconfirmed
	timed   map[string]time.Duration // when time alone makes an app due
	timedAt time.Duration            // no app of timed is due before
	work    int                      // see Core.Work

	sampleAt  time.Duration // when the paths get new samples
	samples   int           // how often they have
	published published
	saved     map[savedKey]evidence.Finding // until the first review after Load
}

// ProbeMachines makes the Core gather evidence about unconfirmed machines: see Probe. Call it before Load.
// routers and isLocal are as in probe.Prober.
func (c *Core) ProbeMachines(routers func() []string, isLocal func(netip.Addr) bool, now time.Time) {
	c.probes = probes{
		prober: probe.New(), start: now.Add(-1), due: map[string]struct{}{}, timed: map[string]time.Duration{},
		timedAt: probe.Never, sampleAt: probe.PathEvery,
	}
	c.probes.prober.Routers = routers
	c.probes.prober.IsLocal = isLocal
}

func (p *probes) markDue(name string) {
	if p.prober != nil {
		p.due[name] = struct{}{}
	}
}

// Probe returns the connections to open now, and when to call it again. Call it before each Ready too.
// The caller passes each attempt to Probed.
func (c *Core) Probe(now time.Time) (attempts []probe.Attempt, again time.Time) {
	p := &c.probes
	p.clock = max(p.clock, now.Sub(p.start))
	c.Home.update()
	wasIdle := p.prober.IsIdle()
	for _, name := range c.takeDueApps() {
		c.review(name, now)
	}
	p.saved = nil
	if p.clock >= p.sampleAt || wasIdle && !p.prober.IsIdle() { // the samples are witnesses too
		p.sampleAt = p.clock + probe.PathEvery
		p.prober.SetPaths(c.samplePaths(), p.clock)
	}
	for name, machines := range p.prober.TakeChanged() { // in any order
		c.chooseAgain(name, machines)
	}
	c.publishFindings()
	attempts = p.prober.Next(p.clock)
	return attempts, p.start.Add(min(p.prober.DueAt(), p.timedAt, p.sampleAt, p.published.dueAt()))
}

// Probed takes the outcome of an attempt that ended at some time.
func (c *Core) Probed(a probe.Attempt, outcome probe.Outcome, ended time.Time) {
	c.probes.prober.Done(a, outcome, ended.Sub(c.probes.start))
}

// takeDueApps returns the apps to review, sorted.
func (c *Core) takeDueApps() []string {
	p := &c.probes
	maps.Copy(p.due, c.dirty)
	if p.clock >= p.timedAt {
		p.timedAt = probe.Never
		for name, at := range p.timed { // in any order
			if at <= p.clock {
				p.due[name] = struct{}{}
			} else {
				p.timedAt = min(p.timedAt, at)
			}
		}
	}
	if len(p.due) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(p.due))
	p.due = map[string]struct{}{} // a cleared map would keep its size
	return names
}

func (p *probes) reviewAt(name string, at time.Duration) {
	if before, timed := p.timed[name]; !timed || at < before {
		p.timed[name] = at
		p.timedAt = min(p.timedAt, at)
	}
}

// chooseAgain makes the next choice of an app read the findings about some of its machines.
func (c *Core) chooseAgain(name string, machines []probe.Key) {
	a := c.apps[name]
	if a == nil {
		return
	}
	c.dirty[name] = struct{}{}
	c.probes.markDue(name) // a machine may have been probed only for the finding that has ended
	for _, m := range machines {
		if p := a.parts[m.Region]; p != nil {
			key := keyOfNames(m.Worker, m.ID)
			p.noteEdit(key, p.version(key))
		}
	}
}

// demote applies the findings of probes to the endpoints of a part.
func (c *Core) demote(name string, p *part, endpoints []Endpoint) {
	prober := c.probes.prober
	if prober == nil || !prober.HasApp(name) {
		return
	}
	for i := range endpoints {
		e := &endpoints[i]
		if found, _ := prober.Known(name, probe.Key{Region: e.Region, Worker: e.Worker, ID: e.Machine}); found != evidence.None {
			flags, _ := claim{data: p.version(keyOfNames(e.Worker, e.Machine))}.machine()
			endpoint.Demote(e, found, flags&flagNoLastResort == 0)
		}
	}
}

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

// Probes gathers evidence about the machines of a Core that nobody confirms. It does nothing before Start.
type Probes struct {
	c      *Core
	prober *probe.Prober
	start  time.Time     // of the clock
	clock  time.Duration // above zero

	due     map[string]struct{}      // apps whose machines may have become confirmed or unconfirmed
	timed   map[string]time.Duration // when time alone makes an app due
	timedAt time.Duration            // no app of timed is due before
	work    int                      // see Core.Work

	// LoopbackOnly keeps all probes on this host. Set it after Start.
	LoopbackOnly bool

	sampleAt  time.Duration // when the paths get new samples
	sampledAt time.Duration // when they last have
	samples   int           // how often they have
	published published
	saved     map[savedKey]evidence.Finding // until the first review after Load
}

// Start turns the probes on: see Next. Call it before Core.Load.
// routers and isLocal are as in probe.Prober.
func (p *Probes) Start(routers func() []string, isLocal func(netip.Addr) bool, now time.Time) {
	*p = Probes{
		c: p.c, prober: probe.New(), start: now.Add(-1), due: map[string]struct{}{}, timed: map[string]time.Duration{},
		timedAt: probe.Never, sampleAt: probe.PathEvery,
	}
	p.prober.Routers = routers
	p.prober.IsLocal = isLocal
}

func (p *Probes) markDue(name string) {
	if p.prober != nil {
		p.due[name] = struct{}{}
	}
}

// Next returns the connections to open now, and when to call it again. Call it before each Ready too.
// The caller passes each attempt to Done.
func (p *Probes) Next(now time.Time) (attempts []probe.Attempt, again time.Time) {
	p.clock = max(p.clock, now.Sub(p.start))
	p.c.Home.update()
	wasIdle := p.prober.IsIdle()
	for _, name := range p.takeDueApps() {
		p.review(name, now)
	}
	p.saved = nil
	if p.clock >= p.sampleAt || wasIdle && !p.prober.IsIdle() { // the samples are witnesses too
		p.sampleAt = p.clock + probe.PathEvery
		p.sampledAt = p.clock
		p.prober.SetPaths(p.samplePaths(), p.neighbourOf, p.clock)
	}
	for _, region := range p.prober.TakeChangedRegions() {
		p.chooseSilentAgain(region)
	}
	for name, machines := range p.prober.TakeChanged() { // in any order
		p.chooseAgain(name, machines)
	}
	p.publishFindings()
	attempts = p.prober.Next(p.clock)
	return attempts, p.start.Add(min(p.prober.DueAt(), p.timedAt, p.sampleAt, p.published.dueAt()))
}

// Done takes the outcome of an attempt that ended at some time.
func (p *Probes) Done(a probe.Attempt, outcome probe.Outcome, ended time.Time) {
	p.prober.Done(a, outcome, ended.Sub(p.start))
}

// takeDueApps returns the apps to review, sorted.
func (p *Probes) takeDueApps() []string {
	maps.Copy(p.due, p.c.dirty)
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

func (p *Probes) reviewAt(name string, at time.Duration) {
	if before, timed := p.timed[name]; !timed || at < before {
		p.timed[name] = at
		p.timedAt = min(p.timedAt, at)
	}
}

// chooseAgain makes the next choice of an app read the findings about some of its machines.
func (p *Probes) chooseAgain(name string, machines []probe.Key) {
	a := p.c.apps[name]
	if a == nil {
		return
	}
	p.c.dirty[name] = struct{}{}
	p.markDue(name) // a machine may have been probed only for the finding that has ended
	for _, m := range machines {
		if part := a.parts[m.Region]; part != nil {
			key := keyOfNames(m.Worker, m.ID)
			part.noteEdit(key, part.version(key))
		}
	}
}

// chooseSilentAgain marks the apps whose pools depend on whether a region's ports answer.
func (p *Probes) chooseSilentAgain(region string) {
	for name, a := range p.c.apps { // in any order
		if a.parts[region] != nil && p.c.isSilent(a, region) {
			p.c.dirty[name] = struct{}{}
		}
	}
}

// isOpen reports whether a region's ports answer the probes.
func (p *Probes) isOpen(region string) bool { return p.prober != nil && p.prober.IsOpen(region) }

// demote applies the findings of probes to the endpoints of a part.
func (p *Probes) demote(name string, pt *part, endpoints []Endpoint) {
	prober := p.prober
	if prober == nil || !prober.HasApp(name) {
		return
	}
	for i := range endpoints {
		e := &endpoints[i]
		if found, _ := prober.Known(name, probe.Key{Region: e.Region, Worker: e.Worker, ID: e.Machine}); found != evidence.None {
			flags, _ := claim{data: pt.version(keyOfNames(e.Worker, e.Machine))}.machine()
			endpoint.Demote(e, found, flags&flagNoLastResort == 0)
		}
	}
}

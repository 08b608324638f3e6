// Package probe gathers evidence about machines that nobody confirms, by trying their TCP ports. It is
// pure: a Prober says which connections to open, and the caller reports how they ended. Package evidence
// decides what the results mean.
//
// Each port is tried about once a second, or as often as the budget allows, the home's first. Machines
// at one IP address are one host, which gets at most ten probes a second. While a host does not answer,
// one probe a second stands for all of its machines.
//
// A host's silence counts only while a witness answers: a router, or any other host. So a fault of the
// proxy's own network is no evidence against anyone, unless a router runs on the proxy's host.
//
// Probes count only in a region where one has found an open port: see Reach.
//
// The same probes find a closed path to a region: see SetPaths.
package probe

import (
	"net/netip"
	"time"
)

// The budget. It stays below 200 connections a second, even if some start late.
const (
	batchEvery = 100 * time.Millisecond
	batchSize  = 16
	batchPaths = 4 // at most so many of a batch try paths
	batchAway  = 2 // so many are left for other regions, however much the home needs
)

// Never is a time that does not come.
const Never = time.Duration(1<<63 - 1)

// Attempt is one connection to open.
type Attempt struct {
	Address string // host:port

	began   time.Duration
	socket  netip.AddrPort // zero if it only tries a witness
	region  string         // likewise empty
	machine *machine       // nil unless it tries an unconfirmed machine
	path    *path          // nil unless it tries a path
}

// Outcome says how an Attempt ended.
type Outcome uint8

// The outcomes.
const (
	NotTried Outcome = iota // the proxy's host could not try, for example for lack of file descriptors
	Open
	Refused
	NoAnswer // it timed out, or the network has no way to the host
)

// Prober plans probes and keeps their results. Times are those of a monotonic clock. Not safe for
// concurrent use.
type Prober struct {
	// Set these before the first call.
	Routers func() []string       // returns host:port of each router
	IsLocal func(netip.Addr) bool // reports whether the proxy's own host has an address

	apps  map[string]map[Key]*machine
	hosts map[hostKey]*host // each has a machine, and is in home or away
	home  queue
	away  queue

	regions   map[string]*region // those that have been reached
	paths     map[string]*path   // by region
	witnesses witnesses
	batchAt   time.Duration // the earliest time of the next batch

	changed        map[string][]Key // see TakeChanged
	changedRegions []string         // see TakeChangedRegions
	news           bool             // see TakeNews
}

// New returns a Prober without machines.
func New() *Prober {
	return &Prober{
		apps: map[string]map[Key]*machine{}, hosts: map[hostKey]*host{}, regions: map[string]*region{}, paths: map[string]*path{},
		changed: map[string][]Key{},
	}
}

// IsIdle reports whether no machine is being probed.
func (p *Prober) IsIdle() bool { return len(p.hosts) == 0 }

// DueAt returns when Next has something to do.
func (p *Prober) DueAt() time.Duration {
	at := min(p.home.dueAt(), p.away.dueAt())
	for _, one := range p.paths { // in any order
		at = min(at, one.due)
	}
	if !p.IsIdle() {
		at = min(at, p.witnesses.dueAt())
	}
	return max(at, p.batchAt)
}

// Next returns the connections to open now. The caller passes each to Done.
func (p *Prober) Next(now time.Duration) []Attempt {
	if now < p.DueAt() {
		return nil
	}
	p.batchAt = now + batchEvery
	batch := p.tryWitness(p.tryPaths(now), now)
	batch = p.away.try(batch, len(batch)+batchAway, now)
	batch = p.home.try(batch, batchSize, now)
	return p.away.try(batch, batchSize, now)
}

// Done takes the outcome of an attempt that has ended at now.
func (p *Prober) Done(a Attempt, outcome Outcome, now time.Duration) {
	if outcome == NotTried {
		return
	}
	if outcome != NoAnswer && p.isWitness(a) {
		p.witnesses.answered(a, now)
	}
	if outcome == Open && a.region != "" {
		p.Reach(a.region)
	}
	switch {
	case a.path != nil:
		p.pathDone(a, outcome, now)
	case a.machine == nil || a.machine.host == nil: // it was a witness, or is no longer probed
	case p.HasReached(a.region):
		p.machineDone(a, outcome, now)
	}
}

func (p *Prober) machineDone(a Attempt, outcome Outcome, now time.Duration) {
	if outcome != Open {
		p.regionFailed(a, now)
	}
	a.machine.take(a.socket.Port(), outcome, now)
	if outcome == NoAnswer {
		p.hostFailed(a, now)
		return
	}
	p.hostAnswered(a, now)
	p.judge(a.machine)
}

// TakeChanged returns the machines whose finding has changed since the last call, by app.
func (p *Prober) TakeChanged() map[string][]Key {
	if len(p.changed) == 0 {
		return nil
	}
	changed := p.changed
	p.changed = map[string][]Key{}
	return changed
}

// TakeNews reports whether the results of Findings, ClosedPaths or IsOpen have changed since the last call.
func (p *Prober) TakeNews() bool {
	news := p.news
	p.news = false
	return news
}

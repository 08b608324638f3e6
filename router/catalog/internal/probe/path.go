package probe

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

const (
	// PathEvery is the time between two calls of SetPaths.
	PathEvery = 15 * time.Second
	// closedAfter is how long the probes of a path must fail before it counts as closed.
	closedAfter = 30 * time.Second
)

// Sample is the port of a healthy machine. It stands for the path from the proxy to its region.
type Sample struct {
	App, Worker string
	Socket      netip.AddrPort
	Routed      bool // otherwise its failure means nothing, because the proxy may never use it
	Confirmed   bool // otherwise it is only a witness, because the machine may be gone
}

// path has the results of a region's samples.
type path struct {
	Sample
	due          time.Duration
	failing      bool // the last probe has failed
	failingSince time.Duration
	closed       ClosedPath // zero unless the path is closed

	// While the sample fails, another port of its host is tried too.
	neighbour       netip.AddrPort // zero for none
	neighbourIsOpen bool           // it stays the neighbour then
	hostAnswersTill time.Duration
}

// ClosedPath is a region in which no sample has accepted a connection for closedAfter.
type ClosedPath struct {
	Region      string
	Sample           // the last one
	Refused     bool // it has refused; otherwise it has not answered
	HostAnswers bool // another port of its host is open, so the fault is that machine's
}

// SetPaths replaces the sample of each region. Each is tried once. The results are no evidence against a
// machine. neighbourOf returns another port at the address of a sample that fails; zero if there is none.
func (p *Prober) SetPaths(samples map[string]Sample, neighbourOf func(region string, s Sample) netip.AddrPort, now time.Duration) {
	for region, one := range p.paths { // in any order
		if next := samples[region]; !next.Confirmed || !next.Routed {
			p.news = p.news || one.closed.Confirmed
			delete(p.paths, region)
		}
	}
	for region, sample := range samples { // in any order
		if p.paths[region] == nil {
			p.paths[region] = &path{due: Never}
		}
		one := p.paths[region]
		one.Sample = sample
		if sample.Confirmed {
			one.due = now
		}
		if !one.failing || one.neighbour.Addr() != sample.Socket.Addr() {
			one.neighbour = netip.AddrPort{}
			one.neighbourIsOpen = false
			one.hostAnswersTill = 0
		}
		if one.failing && !one.neighbourIsOpen {
			one.neighbour = neighbourOf(region, sample)
		}
	}
}

// FailingSample returns a region's sample if its last probe has failed. The next one should be on the
// same host, because others may be open.
func (p *Prober) FailingSample(region string) (_ Sample, failing bool) {
	one := p.paths[region]
	if one == nil {
		return Sample{}, false
	}
	return one.Sample, one.failing
}

func (p *Prober) tryPaths(now time.Duration) (batch []Attempt) {
	for _, region := range slices.Sorted(maps.Keys(p.paths)) {
		one := p.paths[region]
		if one.due > now || len(batch) >= batchPaths {
			continue
		}
		one.due = Never
		for _, socket := range []netip.AddrPort{one.Socket, one.neighbour} {
			if socket.IsValid() {
				batch = append(batch, Attempt{Address: socket.String(), began: now, socket: socket, region: region, path: one})
			}
		}
	}
	return batch
}

func (p *Prober) pathDone(a Attempt, outcome Outcome, now time.Duration) {
	one := a.path
	if a.socket == one.neighbour {
		one.neighbourIsOpen = outcome == Open
		if outcome == Open {
			one.hostAnswersTill = now + closedAfter + PathEvery
		}
		return
	}
	if !one.failing {
		one.failingSince = a.began
	}
	one.failing = outcome != Open && one.Routed
	var closed ClosedPath
	if one.failing && now-one.failingSince >= closedAfter {
		closed = ClosedPath{Sample: one.Sample, Refused: outcome == Refused, HostAnswers: now < one.hostAnswersTill}
	}
	p.news = p.news || closed != one.closed
	one.closed = closed
}

// ClosedPaths returns the closed paths, sorted by region.
func (p *Prober) ClosedPaths() (out []ClosedPath) {
	for _, region := range slices.Sorted(maps.Keys(p.paths)) {
		if closed := p.paths[region].closed; closed.Confirmed {
			closed.Region = region
			out = append(out, closed)
		}
	}
	return out
}

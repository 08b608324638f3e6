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

// Sample is the routed port of a healthy machine. It stands for the path from the proxy to its region.
type Sample struct {
	App, Worker string
	Socket      netip.AddrPort
	Confirmed   bool // otherwise it is only a witness, because the machine may be gone
}

// path has the results of a region's samples.
type path struct {
	Sample
	due          time.Duration
	failing      bool // the last probe has failed
	failingSince time.Duration
	closed       ClosedPath // zero unless the path is closed
}

// ClosedPath is a region in which no sample has accepted a connection for closedAfter.
type ClosedPath struct {
	Region  string
	Sample       // the last one
	Refused bool // it has refused; otherwise it has not answered
}

// SetPaths replaces the sample of each region. Each is tried once. The results move no traffic.
func (p *Prober) SetPaths(samples map[string]Sample, now time.Duration) {
	for region, one := range p.paths { // in any order
		if !samples[region].Confirmed {
			p.news = p.news || one.closed.Confirmed
			delete(p.paths, region)
		}
	}
	for region, sample := range samples { // in any order
		if p.paths[region] == nil {
			p.paths[region] = &path{due: Never}
		}
		p.paths[region].Sample = sample
		if sample.Confirmed {
			p.paths[region].due = now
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
		if one := p.paths[region]; one.due <= now && len(batch) < batchPaths {
			one.due = Never
			batch = append(batch, Attempt{Address: one.Socket.String(), began: now, socket: one.Socket, path: one})
		}
	}
	return batch
}

func (p *Prober) pathDone(a Attempt, outcome Outcome, now time.Duration) {
	one := a.path
	if !one.failing {
		one.failingSince = a.began
	}
	one.failing = outcome != Open
	var closed ClosedPath
	if one.failing && now-one.failingSince >= closedAfter {
		closed = ClosedPath{Sample: one.Sample, Refused: outcome == Refused}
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

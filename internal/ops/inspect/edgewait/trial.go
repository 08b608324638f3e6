package edgewait

import (
	"time"

	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	stepRequests = 50 // of the new machines; they end a step early
	minStep      = 3 * time.Second
	maxStep      = 10 * time.Second
	maxLastStep  = time.Minute // while the app has requests, but the outcome is unknown

	// A request that hangs is counted only when the proxy or the client gives up, which takes nginx a minute.
	// So the share does not rise while less than half of the new machines' requests have ended.
	minDue  = 10
	holdFor = 90 * time.Second

	// maxGrowth limits the requests between two answers of an edge. It bounds the work that a broken edge can cause.
	maxGrowth = 1 << 20
)

// trial is the pure core of a Judge. It turns the edges' answers into evidence, and says when a step is over.
type trial struct {
	evidence
	last     map[uint64]*regionpb.EdgeCounts // by series
	due      float64                         // the requests that the new machines' weights have given them
	dueSince time.Time                       // since when that is at least minDue
	worse    bool                            // once set, it stays
}

// step is the time in which the new machines have one share.
type step struct {
	begun    time.Time
	requests uint64 // of the new machines, before it
	last     bool
}

// observe takes the counts of one round of answers. An edge that misses a round loses nothing.
func (t *trial) observe(now time.Time, round []*regionpb.EdgeCounts) {
	if t.last == nil {
		t.last = map[uint64]*regionpb.EdgeCounts{}
	}
	var second slice
	for _, c := range round {
		if c.GetSeries() == 0 {
			continue
		}
		if s, ok := growth(t.last[c.GetSeries()], c); ok {
			second.add(s)
			t.due += min(c.GetWeight(), t.last[c.GetSeries()].GetWeight()) * float64(s.own.Requests+s.peers.Requests)
		}
		t.last[c.GetSeries()] = c
	}
	t.add(second)
	if t.due >= minDue && t.dueSince.IsZero() {
		t.dueSince = now
	}
	t.worse = t.worse || t.outcome() == Worse
}

// growth returns what an edge has counted between two answers. It is not ok if there is no first, or they do not fit.
func growth(before, now *regionpb.EdgeCounts) (_ slice, ok bool) {
	s := slice{
		own:   Counts{Requests: now.GetRequests() - before.GetRequests(), Errors: now.GetErrors() - before.GetErrors()},
		peers: Counts{Requests: now.GetPeerRequests() - before.GetPeerRequests(), Errors: now.GetPeerErrors() - before.GetPeerErrors()},
	}
	plausible := func(c Counts) bool { return c.Errors <= c.Requests && c.Requests <= maxGrowth }
	return s, before != nil && plausible(s.own) && plausible(s.peers)
}

// endStep reports whether a step is over. It finds the new machines worse if they have ended no request at all.
func (t *trial) endStep(now time.Time, s step) bool {
	lasted := now.Sub(s.begun)
	behind := !t.dueSince.IsZero() && float64(t.total.own.Requests) < t.due/2
	hasRequests := t.total.own.Requests+t.total.peers.Requests > 0
	switch {
	case t.worse:
		return true
	case behind && now.Sub(t.dueSince) < holdFor:
		return false
	case behind && t.total.own.Requests == 0:
		t.worse = true
		return true
	case s.last && hasRequests && t.outcome() == Unknown:
		return lasted >= maxLastStep
	case t.total.own.Requests-s.requests >= stepRequests && !t.exceeds(suspectOdds):
		return lasted >= minStep
	}
	return lasted >= maxStep
}

func (t *trial) verdict() Verdict {
	v := Verdict{Outcome: t.outcome(), New: t.total.own, Old: t.total.peers}
	if t.worse {
		v.Outcome = Worse
	}
	return v
}

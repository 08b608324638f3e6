// Package drift decides whether the clock of a node differs too much from the clocks of its peers.
// All functions are pure.
package drift

import (
	"slices"
	"time"
)

// MaxDrift is the largest accepted difference between clocks of a cluster.
// Beyond it, there is an alarm.
const MaxDrift = 500 * time.Millisecond

// MinPeers is how many peers must answer before a node trusts their clocks more
// than its own. With fewer, one wrong clock could be the median.
const MinPeers = 3

// Reading is the range for the difference between a peer's clock and this
// node's. It is a range because the time of the answer's journey is unknown.
type Reading struct{ Low, High time.Duration }

// ReadingOf computes a reading. theirs is the peer's time, arrived is this
// node's time when the answer arrived, and took is the duration of the request.
func ReadingOf(theirs, arrived time.Time, took time.Duration) Reading {
	low := saturated(theirs, arrived)
	return Reading{Low: low, High: low + max(0, took)}
}

// saturated returns a.Sub(b) within ±100 years, so that sums cannot overflow.
func saturated(a, b time.Time) time.Duration {
	const most = 100 * 365 * 24 * time.Hour
	return min(max(a.Round(0).Sub(b.Round(0)), -most), most)
}

// mayAgree reports whether the clocks may agree within MaxDrift.
func (r Reading) mayAgree() bool { return r.Low <= MaxDrift && r.High >= -MaxDrift }

// Verdict is the result of comparing this node's clock with its peers'.
type Verdict struct {
	Peers         int
	Median        Reading // median difference between the peers' clocks and this node's; zero without peers
	Agrees        bool    // this clock may agree with the median, within MaxDrift
	AgreesWithAll bool    // this clock may agree with every peer; false without peers
}

// Judge compares this node's clock with its peers'. A clock counts as right if
// any value in the range of the readings would be right, so slow answers cause
// no alarm.
func Judge(readings []Reading) Verdict {
	v := Verdict{Peers: len(readings), Agrees: true, AgreesWithAll: len(readings) > 0}
	if len(readings) == 0 {
		return v
	}
	lows, highs := make([]time.Duration, len(readings)), make([]time.Duration, len(readings))
	for i, r := range readings {
		lows[i], highs[i] = r.Low, r.High
		v.AgreesWithAll = v.AgreesWithAll && r.mayAgree()
	}
	slices.Sort(lows)
	slices.Sort(highs)
	// For an even number, take the range of the two in the middle: half of the
	// peers are no majority.
	v.Median = Reading{Low: lows[(len(lows)-1)/2], High: highs[len(highs)/2]}
	v.Agrees = v.Median.mayAgree()
	return v
}

// Difference returns the minimum difference between this node's clock and the
// median: positive if this clock is behind, zero if it may agree.
func (v Verdict) Difference() time.Duration {
	switch {
	case v.Agrees:
		return 0
	case v.Median.Low > 0:
		return v.Median.Low
	}
	return v.Median.High
}

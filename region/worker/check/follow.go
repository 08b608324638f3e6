package check

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/netip"
	"time"
)

const (
	firstRetry = 100 * time.Millisecond // between the first two checks of a new machine
	startGrace = 5 * time.Second        // a new machine may fail for this long without a report
	steady     = 3                      // equal results in a row that change only the summary
	slots      = 20                     // moments in an interval at which checks start
)

// Follow checks the machine at target until ctx ends. c must be valid. was is the result that is
// published, or zero for a new machine. Follow calls report, on its own goroutine, each time that
// the status or the summary changes.
//
// A new machine is asked at once, and then more and more slowly until it passes. One that did not
// pass is asked at once too. The others start at a random point of the interval, so that a restart
// of the daemon causes no burst.
func Follow(ctx context.Context, c Check, target netip.AddrPort, was Result, report func(Result)) {
	c = c.withDefaults()
	follow(ctx, c, newProbe(c, target), was, report)
}

func (c Check) withDefaults() Check {
	c.Interval = cmp.Or(c.Interval, 5*time.Second)
	c.Timeout = cmp.Or(c.Timeout, 2*time.Second)
	c.Passes = cmp.Or(c.Passes, 1)
	c.Failures = cmp.Or(c.Failures, 2)
	return c
}

func follow(ctx context.Context, c Check, ask probe, was Result, report func(Result)) {
	t := tally{passes: c.Passes, failures: c.Failures, published: was}
	start := time.Now()
	first, pause := time.Duration(0), firstRetry
	if was.Status != 0 {
		pause = c.Interval
	}
	if was.Status == Passing {
		first = c.align(start, rand.N(c.Interval))
	}
	timer := time.NewTimer(first)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		asked := time.Now()
		r, ours := ask(ctx)
		if ctx.Err() != nil {
			return
		}
		// A fault of this process says nothing about the machine. It only explains why a new one waits.
		if (!ours || t.published.Status == 0) && t.add(r, time.Since(start)) {
			report(r)
		}
		wait := pause
		if r.Status == Passing || pause >= c.Interval {
			pause, wait = c.Interval, c.align(asked, c.Interval)
		}
		pause += min(pause/4, c.Interval-pause)
		timer.Reset(wait - time.Since(asked))
	}
}

// align rounds the moment from+d to the nearest slot, and returns the time from from to that slot.
// Checks that start together share one wake-up of the process, which costs more than a check.
func (c Check) align(from time.Time, d time.Duration) time.Duration {
	return from.Add(d).Round(c.Interval / slots).Sub(from)
}

// tally counts results in a row, and decides which of them are published.
type tally struct {
	passes, failures int // as in Check
	published        Result

	last       Result
	sameResult int // results in a row with the status and summary of last
	sameStatus int // results in a row with the status of last
	notPassing int // warnings and failures in a row
}

// add counts a result that came at the given time after the start, and reports whether it is now
// the published one.
func (t *tally) add(r Result, age time.Duration) bool {
	if r.Status != t.last.Status {
		t.sameStatus, t.sameResult = 0, 0
	} else if r.Summary != t.last.Summary {
		t.sameResult = 0
	}
	t.last = r
	t.sameResult++
	t.sameStatus++
	t.notPassing++
	if r.Status == Passing {
		t.notPassing = 0
	}
	if !t.changes(r, age) {
		return false
	}
	t.published = r
	return true
}

func (t *tally) changes(r Result, age time.Duration) bool {
	switch was := t.published.Status; {
	case r.Status == was:
		return r.Summary != t.published.Summary && t.sameResult >= max(steady, t.failures)
	case r.Status == Passing:
		return t.sameStatus >= t.passes
	case was == Passing:
		return t.notPassing >= t.failures
	case was == 0:
		return t.notPassing >= t.failures && age >= startGrace
	default: // between warning and failing
		return t.sameStatus >= max(2, t.failures)
	}
}

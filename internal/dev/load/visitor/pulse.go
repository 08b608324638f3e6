package visitor

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	beat    = 10 * time.Millisecond
	slack   = 5 * time.Millisecond // that a timer may be late
	maxGaps = 10_000               // gaps that are remembered; the oldest are forgotten
)

// Pulse measures the time in which this process could not run because the machine was busy.
// Such time must not count against the nodes.
//
// A timer is due every ten milliseconds. If it is more than five milliseconds late, the time
// since it was due is lost. The zero value is ready for Run. Safe for concurrent use.
type Pulse struct {
	mu   sync.Mutex
	gaps []gap // in their order, apart from each other
	lost time.Duration
}

// gap is a time in which this process should have run and did not.
type gap struct{ from, to time.Time }

// Run beats until ctx ends.
func (p *Pulse) Run(ctx context.Context) error {
	t := time.NewTimer(beat)
	defer t.Stop()
	for {
		due := time.Now().Add(beat + slack)
		select {
		case <-t.C:
		case <-ctx.Done():
			return nil
		}
		if now := time.Now(); now.After(due) {
			p.note(gap{due, now})
		}
		t.Reset(beat)
	}
}

func (p *Pulse) note(g gap) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.gaps) == maxGaps {
		p.gaps = slices.Delete(p.gaps, 0, maxGaps/2)
	}
	p.gaps = append(p.gaps, g)
	p.lost += g.to.Sub(g.from)
}

// Lost returns how much was lost between two moments.
func (p *Pulse) Lost(from, to time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := time.Duration(0)
	for _, g := range slices.Backward(p.gaps) {
		if !g.to.After(from) {
			break
		}
		a, b := g.from, g.to
		if a.Before(from) {
			a = from
		}
		if b.After(to) {
			b = to
		}
		lost += max(0, b.Sub(a))
	}
	return lost
}

// Total returns how much was lost so far.
func (p *Pulse) Total() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lost
}

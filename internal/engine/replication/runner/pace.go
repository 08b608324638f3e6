package runner

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// A frame costs its receiver a wake-up and a commit, which take several times as long as its rows.
// So a node that gets and sends more than calmRate pushes a second pauses after each merge and after each
// push of its own, and handles what came meanwhile together. Its peers get the same pushes, so they
// pause too, and the rate falls. One writer alone stays below calmRate: see pushRate.
const (
	calmRate      = 300
	pausePerFrame = 400 * time.Microsecond // for each push a second above calmRate
	maxPushPause  = 80 * time.Millisecond
	mergeShare    = 4 // the pause after a merge is one part in so many of that after a push
)

// pace measures how many pushes arrive or leave. Safe for concurrent use.
type pace struct {
	mu   sync.Mutex
	rate float64 // pushes a second: each counts 1 at first, and fades with a time constant of a second
	at   time.Time
}

// add counts pushes, and returns the rate.
func (p *pace) add(pushes float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.rate, p.at = p.rate*math.Exp(-now.Sub(p.at).Seconds())+pushes, now
	return p.rate
}

// pause waits for one part in share of the pause after a push, or until ctx ends.
func (p *pace) pause(ctx context.Context, share time.Duration) {
	if over := p.add(0) - calmRate; over >= 1 {
		_ = backoff.Wait(ctx, min(time.Duration(over)*pausePerFrame, maxPushPause)/share) // the callers check ctx
	}
}

// Package backoff spaces the attempts of a retry loop: exponential steps with
// full jitter, so that clients that failed together do not retry together.
// Every retry loop in the product uses it.
//
// Source: Brooker, "Exponential Backoff And Jitter", AWS 2015 ("full jitter").
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Config bounds the waits between retries.
type Config struct {
	Base time.Duration // upper bound of the first wait; zero means 100ms
	Max  time.Duration // upper bound of every wait; zero means 30s
}

// Backoff computes the waits between the attempts of one retry loop. Not safe
// for concurrent use.
type Backoff struct {
	cfg  Config
	step time.Duration // upper bound of the next wait
	rand *rand.Rand
}

// New returns a Backoff at its first step. Equal seeds give equal waits.
func New(cfg Config, seed uint64) *Backoff {
	if cfg.Base <= 0 {
		cfg.Base = 100 * time.Millisecond
	}
	if cfg.Max <= 0 {
		cfg.Max = 30 * time.Second
	}
	cfg.Base = min(cfg.Base, cfg.Max)
	return &Backoff{cfg: cfg, step: cfg.Base, rand: rand.New(rand.NewPCG(seed, seed^0x9e3779b97f4a7c15))}
}

// Next returns how long to wait before the next attempt: a random time between
// an eighth of the current step and the whole step. The lower bound prevents a
// loop without pauses. The step then doubles, up to Config.Max.
func (b *Backoff) Next() time.Duration {
	floor := b.step / 8
	d := floor + time.Duration(b.rand.Int64N(int64(b.step-floor)+1))
	if b.step > b.cfg.Max/2 {
		b.step = b.cfg.Max
	} else {
		b.step *= 2
	}
	return d
}

// Reset returns to the first step. Call it once a connection has been stable.
func (b *Backoff) Reset() { b.step = b.cfg.Base }

// Wait sleeps for d. If ctx ends first, Wait returns the error of ctx.
func Wait(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

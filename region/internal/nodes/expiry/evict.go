package expiry

import (
	"context"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	evictAtOnce  = 8 // each eviction asks all peers
	evictTimeout = 10 * time.Second
)

// evictOverdue evicts some of the hosts that have been silent for a day. It picks them at random, so that
// a host whose eviction is refused blocks no other.
func (t *Tracker) evictOverdue(ctx context.Context) {
	t.mu.Lock()
	overdue := t.core.Overdue()
	t.mu.Unlock()
	if len(overdue) == 0 || !t.cfg.MayEvict() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, evictTimeout)
	defer cancel()
	var group errgroup.Group
	for _, i := range rand.Perm(len(overdue))[:min(len(overdue), evictAtOnce)] {
		group.Go(func() error { return t.cfg.Evict(ctx, overdue[i]) })
	}
	if err := group.Wait(); err != nil { // the host answers after all, or another node was faster
		t.cfg.Logger.Debug("did not evict an expired host", "err", err)
	}
}

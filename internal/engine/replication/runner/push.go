package runner

import (
	"context"

	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// committed queues a changeset of this node. The store calls it after each commit, in order.
func (r *Runner) committed(c record.Changeset) {
	r.counts.written.Add(1)
	if !r.out.put(c) {
		r.counts.pushDropped.Add(1)
		r.unsent.Store(true)
		wakeup.Send(r.out.ready)
	}
}

// A push costs every peer a wake-up and a commit, however few changesets it has. So a node that
// writes more often than pushRate times a second sends several together, every 4 ms. In a
// busy region they wait longer: see pace.
const (
	pushRate  = 250
	pushBurst = 50 // pushes that are not delayed after a quiet time
)

// push sends the committed changesets to every connected peer. When ctx ends, it sends what is
// left.
func (r *Runner) push(ctx context.Context) {
	limiter := rate.NewLimiter(pushRate, pushBurst)
	for last := false; !last; {
		select {
		case <-ctx.Done():
		case <-r.out.ready:
			if d := limiter.Reserve().Delay(); d > 0 {
				_ = backoff.Wait(ctx, d) // fails only when ctx ends
			}
		}
		last = ctx.Err() != nil // checked before the queue, so that nothing committed is left in it
		r.announce()
		for cs := r.out.drain(); len(cs) > 0; {
			n, size := 0, 0
			for n < len(cs) && (n == 0 || size+sizeOf(cs[n]) <= maxPush) {
				size += sizeOf(cs[n])
				n++
			}
			r.pushAll(cs[:n])
			cs = cs[n:]
		}
		if r.unsent.Swap(false) {
			r.tellAll()
		}
		r.pace.add(1)
		r.pace.pause(ctx, 1)
	}
}

// tellAll sends the digest to every connected peer. The last changesets of a large transaction
// may be dropped, and then no later one shows that they are missing.
func (r *Runner) tellAll() {
	frame := replication.NewDigest(r.cfg.Store.Received().Digest())
	for _, n := range *r.to.Load() {
		r.send(n, mesh.Sync, frame)
	}
}

// maxPush is how many bytes of changesets share a frame.
const maxPush = 256 << 10

func (r *Runner) pushAll(cs []record.Changeset) {
	to := *r.to.Load()
	if len(to) == 0 {
		return
	}
	frame := r.cfg.Packing.Push(replication.NewPush(cs...))
	for _, n := range to {
		if !r.send(n, mesh.Push, frame) {
			r.counts.pushDropped.Add(uint64(len(cs)))
		}
	}
}

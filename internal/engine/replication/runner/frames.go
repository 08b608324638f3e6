package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// maxEarly bounds the memory in bytes for changesets of one peer that wait for an earlier one.
const maxEarly = 4 << 20

// maxBlame is how often a peer may violate the protocol before it is disconnected.
const maxBlame = 10

// Frame handles a frame that a peer has sent. Changesets go into a queue, which merge drains.
func (r *Runner) Frame(from mesh.Peer, class mesh.Class, frame []byte) {
	r.counts.received[class-mesh.Push].add(len(frame))
	f, err := replication.ReadFrame(frame, r.cfg.Packing)
	switch {
	case errors.Is(err, replication.ErrUnknown):
		r.counts.unknown.Add(1)
		return
	case err != nil:
		r.counts.malformed.Add(1)
		r.blame(from.Node, err)
		return
	case f.Digest != nil:
		r.step(func(time.Duration) { r.core.Heard(from.Node, *f.Digest) })
		return
	}
	r.pace.add(1)
	r.counts.arrived.Add(uint64(len(f.Changesets)))
	for _, c := range f.Changesets {
		if c.Incarnation.Node != from.Node && c.Sequence > 0 { // anybody may evict a node
			r.counts.foreign.Add(1)
			r.blame(from.Node, fmt.Errorf("the peer pushed changeset %v, which another node wrote; a node may push only its own writes", c.Position()))
			return
		}
	}
	for _, c := range f.Changesets {
		if !r.in.put(c) { // the queue is full: a sync will bring it
			r.counts.inDropped.Add(1)
			r.step(func(now time.Duration) { r.core.Early(now, c.Position()) })
		}
	}
}

// merge applies the changesets that peers have sent, until ctx ends.
func (r *Runner) merge(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.in.ready:
		}
		for cs := r.in.drain(); len(cs) > 0 && ctx.Err() == nil; {
			n := min(len(cs), maxMerge)
			if err := r.mergeBatch(ctx, cs[:n:n]); err != nil {
				r.logFailure("cannot apply changesets", cs[0].Incarnation.Node, err)
			}
			cs = cs[n:]
		}
		r.pace.pause(ctx, mergeShare)
	}
}

// maxMerge is how many changesets go into one call of Store.Push.
const maxMerge = 1000

// mergeBatch applies changesets, together with earlier arrivals that were waiting for them.
func (r *Runner) mergeBatch(ctx context.Context, cs []record.Changeset) error {
	r.mu.Lock()
	for _, c := range cs {
		if p := r.peers[c.Incarnation.Node]; p != nil && len(p.early) > 0 {
			cs = append(cs, p.early...)
			p.early, p.size = nil, 0
		}
	}
	r.mu.Unlock()
	slices.SortStableFunc(cs, func(a, b record.Changeset) int {
		switch {
		case a.Incarnation.Node != b.Incarnation.Node:
			return strings.Compare(string(a.Incarnation.Node), string(b.Incarnation.Node))
		case a.Position().Before(b.Position()):
			return -1
		case b.Position().Before(a.Position()):
			return 1
		}
		return 0
	})
	out, err := r.cfg.Store.Push(ctx, cs)
	if err != nil {
		return err
	}
	for i, o := range out {
		switch o.Status {
		case store.Applied:
			r.counts.taken.Add(1)
		case store.Known:
			r.counts.duplicates.Add(1)
		case store.Early:
			r.keepEarly(cs[i])
		case store.Refused:
			r.counts.malformed.Add(1)
			r.logFailure("rejected a changeset", cs[i].Incarnation.Node, o.Err)
		}
	}
	return nil
}

// keepEarly keeps a changeset that has to wait for an earlier one of its node.
func (r *Runner) keepEarly(c record.Changeset) {
	r.counts.early.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[c.Incarnation.Node]
	if p == nil {
		return
	}
	if size := sizeOf(c); p.size+size <= maxEarly {
		p.early, p.size = append(p.early, c), p.size+size
	}
	r.core.Early(r.now(), c.Position())
	r.wake()
}

// blame counts a violation of the protocol by a peer, and disconnects it after maxBlame.
func (r *Runner) blame(n record.Node, err error) {
	r.logFailure("a peer violated the protocol", n, err)
	r.mu.Lock()
	p := r.peers[n]
	drop := false
	if p != nil {
		p.blame++
		drop = p.blame == maxBlame
	}
	r.mu.Unlock()
	if m, ok := r.cfg.Mesh.(interface{ Drop(record.Node, string) }); ok && drop {
		r.counts.dropped.Add(1)
		m.Drop(n, fmt.Sprintf("the peer violated the protocol %d times, most recently: %v", maxBlame, err))
	}
}

package store

import (
	"context"
	"maps"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Progress publishes what a store has received, and lets callers wait for more. Safe for
// concurrent use.
type Progress struct {
	mu     sync.Mutex
	have   record.Received
	shared *record.Received // a copy of have for all callers of Received; nil if there is no current one
	waits  map[*wait]struct{}
	closed bool
}

type wait struct {
	want record.Received
	done chan struct{}
	err  error // set before done is closed
}

// Set replaces what was received.
func (p *Progress) Set(h record.Received) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.have, p.shared = clone(h), nil
	p.wake()
}

func clone(h record.Received) record.Received {
	return record.Received{Nodes: maps.Clone(h.Nodes), Shared: maps.Clone(h.Shared)}
}

// Move adds the positions that nodes have reached, and changesets with shared rows. Both are in
// the order of their commits.
func (p *Progress) Move(nodes, shared []record.Position) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range nodes {
		p.have.Move(at)
	}
	for _, at := range shared {
		p.have.Shared.Add(at)
	}
	p.shared = nil
	p.wake()
}

// wake ends the waits whose goal is reached. The caller holds mu.
func (p *Progress) wake() {
	for w := range p.waits {
		if p.have.Reaches(w.want) {
			close(w.done)
			delete(p.waits, w)
		}
	}
}

// Received returns a copy of what was received.
func (p *Progress) Received() record.Received {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shared == nil {
		p.shared = new(clone(p.have))
	}
	return *p.shared
}

// At returns the position of a node's rows.
func (p *Progress) At(n record.Node) record.Position {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.have.At(n)
}

// Reach waits until all of want was received. It returns ErrClosed if the store is closed
// before.
func (p *Progress) Reach(ctx context.Context, want record.Received) error {
	w := &wait{want: want, done: make(chan struct{})}
	p.mu.Lock()
	switch {
	case p.have.Reaches(want):
		p.mu.Unlock()
		return nil
	case p.closed:
		p.mu.Unlock()
		return ErrClosed
	}
	if p.waits == nil {
		p.waits = map[*wait]struct{}{}
	}
	p.waits[w] = struct{}{}
	p.mu.Unlock()
	select {
	case <-w.done:
		return w.err
	case <-ctx.Done():
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.waits, w)
		return ctx.Err()
	}
}

// Close ends all waits with ErrClosed.
func (p *Progress) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for w := range p.waits {
		w.err = ErrClosed
		close(w.done)
	}
	clear(p.waits)
}

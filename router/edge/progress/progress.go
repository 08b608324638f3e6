// Package progress says how far a proxy has taken the changes of a catalog. An edge waits
// for that before it passes a check as a canary.
//
// This package is not a supported API: any release may change it.
package progress

import (
	"context"
	"math"
	"sync"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

// All is after every change. A Mark that is set to it keeps nobody waiting.
const All = catalog.Cursor(math.MaxUint64)

// Due returns the cursor that a check waits for: the end of its scope, or else of all changes that
// the catalog shows.
func Due(ctx context.Context, c *catalog.Client) catalog.Cursor {
	if cursor, limited := scope.Of(ctx); limited {
		return catalog.Cursor(cursor)
	}
	_, _, next := c.ChangedApps(0)
	return next
}

// Mark is the cursor up to which changes are dealt with, and the result. The zero Mark is at
// the start. Safe for concurrent use.
type Mark struct {
	mu     sync.Mutex
	cursor catalog.Cursor
	err    error
	moved  chan struct{} // closed by the next Set; nil if nobody waits
}

// Set moves the mark. err says why the proxy has not taken the changes; nil if it has.
func (m *Mark) Set(cursor catalog.Cursor, err error) {
	m.mu.Lock()
	moved := m.moved
	m.cursor, m.err, m.moved = cursor, err, nil
	m.mu.Unlock()
	if moved != nil {
		close(moved)
	}
}

// Wait waits until the mark has reached a cursor, and returns its error. If ctx ends first,
// reached is false and the error is that of ctx.
func (m *Mark) Wait(ctx context.Context, cursor catalog.Cursor) (reached bool, err error) {
	for {
		m.mu.Lock()
		if reached, err = m.cursor >= cursor, m.err; !reached && m.moved == nil {
			m.moved = make(chan struct{})
		}
		moved := m.moved
		m.mu.Unlock()
		if reached {
			return true, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

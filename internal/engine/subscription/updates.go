package subscription

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// maxUpdates limits the changes that wait for a reader of Updates. The largest transaction fits.
const maxUpdates = store.MaxRows + 10_000

// Updates reports the keys of changed rows in one table. A reader that is too slow gets
// ErrBehind and no more changes, since missed changes are not stored.
type Updates struct {
	e     *Engine
	table string

	mu      sync.Mutex
	waiting []waitingKey
	err     error // why it ended; nil while it runs
	more    chan struct{}
}

// KeyChange is the key of a changed row, and whether the row was deleted.
type KeyChange struct {
	Key  []record.Value
	Gone bool
}

// waitingKey is a KeyChange that is not decoded yet. All readers share the memory of its key.
type waitingKey struct {
	key  record.Key
	gone bool
}

// Updates starts to report changes of a table. Upper and lower case in the name are the
// same. The caller must close the result.
func (e *Engine) Updates(ctx context.Context, table string) (*Updates, error) {
	if err := e.wait(ctx); err != nil {
		return nil, err
	}
	at := slices.IndexFunc(e.cfg.DB.Tables(), func(t schema.Table) bool { return t.Name == schema.Lower(table) && t.Kind != 0 })
	if at < 0 {
		return nil, refused("table not found in schema: %s", table)
	}
	table = schema.Lower(table)
	u := &Updates{e: e, table: table, more: make(chan struct{}, 1)}
	e.mu.Lock()
	defer e.mu.Unlock()
	addTo(e.updates, table, u)
	return u, nil
}

// Close stops the reports.
func (u *Updates) Close() {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	removeFrom(u.e.updates, u.table, u)
}

func (u *Updates) add(c store.Change) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.waiting) >= maxUpdates {
		u.waiting, u.err = nil, fmt.Errorf("%w: the client fell more than %d changes behind on table %s", ErrBehind, maxUpdates, u.table)
	}
	if u.err == nil {
		u.waiting = append(u.waiting, waitingKey{c.Key, c.New == nil})
	}
	wakeup.Send(u.more)
}

// end makes the next call of Next return err.
func (u *Updates) end(err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.waiting, u.err = nil, err
	wakeup.Send(u.more)
}

// Next waits for changes and returns some of them.
func (u *Updates) Next(ctx context.Context) ([]KeyChange, error) {
	for {
		u.mu.Lock()
		n := min(len(u.waiting), maxRead)
		keys, err := u.waiting[:n], u.err
		if u.waiting = u.waiting[n:]; len(u.waiting) == 0 {
			u.waiting = nil
		}
		u.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if len(keys) > 0 {
			return decodeKeys(keys)
		}
		select {
		case <-u.more:
		case <-u.e.stopped:
			return nil, ErrStopping
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func decodeKeys(keys []waitingKey) ([]KeyChange, error) {
	out := make([]KeyChange, len(keys))
	for i, k := range keys {
		cols, err := k.key.Columns()
		if err != nil {
			return nil, err
		}
		out[i] = KeyChange{cols, k.gone}
	}
	return out, nil
}

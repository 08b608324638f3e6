package subscription

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// watchKey returns a key that is equal for the same query with the same parameters.
func watchKey(sql string, args []record.Value) string { return sql + "\x00" + identityOf(args) }

func hashOf(sql string, args []record.Value) string {
	sum := sha256.Sum256([]byte(watchKey(sql, args)))
	return hex.EncodeToString(sum[:8])
}

// Open returns the watch of a query, and creates it if there is none. The caller must
// release it.
func (e *Engine) Open(ctx context.Context, sql string, args []record.Value) (*Watch, error) {
	return e.open(ctx, sql, args, true)
}

// OpenExisting returns the watch of a query, or ErrUnknown if there is none.
func (e *Engine) OpenExisting(ctx context.Context, sql string, args []record.Value) (*Watch, error) {
	return e.open(ctx, sql, args, false)
}

func (e *Engine) open(ctx context.Context, sql string, args []record.Value, create bool) (*Watch, error) {
	stmt, _, err := sqltext.Single(strings.TrimSpace(sql))
	stmt = strings.TrimSpace(stmt)
	if err != nil {
		return nil, &RefusedError{err.Error()}
	}
	if err := e.wait(ctx); err != nil {
		return nil, err
	}
	if w := e.acquire(func() *Watch { return e.byText[watchKey(stmt, args)] }); w != nil {
		return w, e.activate(ctx, w)
	}
	if !create {
		return nil, ErrUnknown
	}
	p, err := e.newPlan(ctx, stmt, args)
	if err != nil {
		e.metrics.refused.Inc()
		return nil, err
	}
	w, err := e.addWatch(stmt, args, p)
	if err != nil {
		return nil, err
	}
	return w, e.activate(ctx, w)
}

// Find returns the watch with an id, or ErrUnknown if there is none. The caller must
// release it.
func (e *Engine) Find(ctx context.Context, id uuid.UUID) (*Watch, error) {
	if err := e.wait(ctx); err != nil {
		return nil, err
	}
	w := e.acquire(func() *Watch { return e.byID[id] })
	if w == nil {
		return nil, ErrUnknown
	}
	return w, e.activate(ctx, w)
}

func (e *Engine) wait(ctx context.Context) error {
	select {
	case <-e.stopped:
		return ErrStopping
	case <-e.ready:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// acquire adds a reader to the watch that find returns. If that watch has ended, it removes
// it and returns nil.
func (e *Engine) acquire(find func() *Watch) *Watch {
	e.mu.Lock()
	w := find()
	ended := false
	if w != nil {
		w.mu.Lock()
		if ended = w.err != nil; !ended {
			w.readers++
		}
		w.mu.Unlock()
	}
	e.mu.Unlock()
	if ended {
		e.forget(w)
		return nil
	}
	return w
}

// addWatch creates a resting watch, unless another caller has just created it.
func (e *Engine) addWatch(sql string, args []record.Value, p *plan) (*Watch, error) {
	w := &Watch{
		e: e, id: uuid.New(), hash: hashOf(sql, args), sql: sql, args: args, plan: p,
		resting: true, readers: 1, used: e.cfg.Now(), content: content{unread: true, progress: progress{from: 1}}, updated: make(chan struct{}),
	}
	text := watchKey(sql, args)
	if o := e.acquire(func() *Watch { return e.byText[text] }); o != nil {
		return o, nil
	}
	if err := e.makeRoom(); err != nil {
		return nil, err
	}
	if err := e.currentJournal().define(w.id, definition{SQL: sql, Args: record.AppendValues(nil, args)}); err != nil {
		return nil, fmt.Errorf("watch journal: %w", err)
	}
	e.mu.Lock()
	o := e.byText[text]
	if o == nil {
		e.byID[w.id], e.byText[text] = w, w
	} else { // if it has ended already, its readers get the reason
		o.mu.Lock()
		o.readers++
		o.mu.Unlock()
	}
	e.mu.Unlock()
	if o != nil {
		return o, e.currentJournal().drop(w.id)
	}
	return w, nil
}

// activate makes a resting watch followed again. On an error it releases the reader.
func (e *Engine) activate(ctx context.Context, w *Watch) error {
	w.mu.Lock()
	resting, p := w.resting, w.plan
	w.mu.Unlock()
	if !resting {
		return nil
	}
	if p == nil {
		var err error
		if p, err = e.newPlan(ctx, w.sql, w.args); err != nil {
			w.Release()
			if _, ok := errors.AsType[*RefusedError](err); ok {
				e.forget(w) // the schema has changed
				return fmt.Errorf("%w: %w", ErrUnknown, err)
			}
			return err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.resting {
		return nil // another reader was faster
	}
	w.plan, w.resting, w.content.ready, w.tableIndexed = p, false, false, false
	w.unchecked = unchecked{all: true, replan: p.schema != e.cfg.DB.SchemaVersion()}
	e.index.add(w)
	e.cfg.DB.TellOld(!e.index.empty())
	w.schedule()
	return nil
}

const sweepEvery = 5 * time.Second

// sweepLoop regularly lets unread watches rest, and drops old and ended ones.
func (e *Engine) sweepLoop(ctx context.Context) error {
	for backoff.Wait(ctx, beat.Until(sweepEvery)) == nil {
		e.sweep()
	}
	return nil
}

func (e *Engine) sweep() {
	now := e.cfg.Now()
	var old []*Watch
	active := 0
	e.mu.Lock()
	for _, w := range e.byID {
		w.mu.Lock()
		switch idle := now.Sub(w.used); {
		case w.err != nil && !errors.Is(w.err, ErrStopping):
			old = append(old, w)
		case w.readers > 0:
		case w.resting && idle > timescale.Of(retain):
			old = append(old, w)
		case w.abandoned(now) && !w.running: // for the others, see restIfAbandoned
			e.stopFollowing(w)
		}
		if !w.resting {
			active++
		}
		w.mu.Unlock()
	}
	total := len(e.byID)
	e.mu.Unlock()
	e.metrics.watches.WithLabelValues("followed").Set(float64(active))
	e.metrics.watches.WithLabelValues("resting").Set(float64(total - active))
	for _, w := range old {
		e.forget(w)
	}
}

// abandoned reports whether w is still followed although it has had no reader for the time linger.
// Called with w.mu held.
func (w *Watch) abandoned(now time.Time) bool {
	return w.err == nil && !w.resting && w.readers == 0 && now.Sub(w.used) > linger
}

// restIfAbandoned lets an abandoned watch rest that the caller has taken from a queue, and reports whether
// it did. The sweep is not enough: on a busy node it always finds such a watch in a queue.
func (e *Engine) restIfAbandoned(w *Watch) bool {
	now := e.cfg.Now()
	w.mu.Lock()
	abandoned := w.abandoned(now)
	w.mu.Unlock()
	if !abandoned {
		return false // the usual case does not wait for e.mu
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.abandoned(now) {
		return false
	}
	w.running = false
	e.stopFollowing(w)
	return true
}

// stopFollowing lets w rest. Called with e.mu and w.mu held.
func (e *Engine) stopFollowing(w *Watch) {
	e.index.remove(w)
	e.cfg.DB.TellOld(!e.index.empty())
	e.bytes.Add(int64(-w.content.bytes))
	w.setOrigins(nil)
	w.resting, w.unchecked = true, unchecked{}
	w.content = content{unread: w.content.unread, progress: w.content.progress}
	w.plan = nil // the schema may change meanwhile
}

// forget removes w, unless it has a reader again.
func (e *Engine) forget(w *Watch) {
	e.mu.Lock()
	w.mu.Lock()
	inUse := w.readers > 0 && w.err == nil
	var old *result
	if !inUse {
		old = e.removeLocked(w, ErrUnknown)
	}
	w.mu.Unlock()
	e.mu.Unlock()
	e.oldResults.retire(old)
	if inUse {
		return
	}
	if err := e.currentJournal().drop(w.id); err != nil {
		e.cfg.Logger.Warn("cannot remove a discarded watch from the watch journal", "err", err)
	}
}

// makeRoom removes the watch that has been without readers for longest, if the number of
// watches is at its limit.
func (e *Engine) makeRoom() error {
	e.mu.Lock()
	var oldest *Watch
	var since time.Time
	full := len(e.byID) >= e.cfg.Watches
	if full {
		for _, w := range e.byID {
			w.mu.Lock()
			if w.readers == 0 && (oldest == nil || w.used.Before(since)) {
				oldest, since = w, w.used
			}
			w.mu.Unlock()
		}
	}
	e.mu.Unlock()
	switch {
	case !full:
		return nil
	case oldest == nil:
		return fmt.Errorf("%w (%d), and every watch has a client: close some watches, or use another node", ErrTooMany, e.cfg.Watches)
	}
	e.forget(oldest)
	return nil
}

package sqlite

import (
	"cmp"
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// maxStaged limits the rows of one node that are kept in memory until their set is complete, in
// bytes.
const maxStaged = 1 << 30

// receiver implements store.Receiver.
type receiver struct {
	db     *DB
	why    store.Purpose
	kept   map[record.Hash]bool // shared rows that the peer has: see store.HashOfRow
	set    []record.Record      // rows of the current set so far
	at     record.Position
	staged int
	short  bool // the store has refused a changeset
}

// step is a part of the transaction that applies pages. It may run twice.
type step func(*work) error

// Receive implements [store.Store].
func (db *DB) Receive(why store.Purpose) store.Receiver {
	return &receiver{db: db, why: why, kept: map[record.Hash]bool{}}
}

func (r *receiver) Take(ctx context.Context, pages ...store.Page) error {
	if err := r.take(ctx, pages); err != nil {
		return fmt.Errorf("apply a peer's sync response: %w", err)
	}
	return nil
}

func (r *receiver) take(ctx context.Context, pages []store.Page) error {
	if err := r.db.file.Log.WaitRemote(ctx); err != nil {
		return err
	}
	var steps []step
	for _, p := range pages {
		more, err := r.prepare(ctx, p)
		if err != nil {
			return err
		}
		steps = append(steps, more...)
	}
	if len(steps) == 0 {
		return nil
	}
	return r.db.merger.run(func(w *work) error {
		for _, s := range steps {
			if err := s(w); err != nil {
				return err
			}
		}
		w.logOtherRows()
		return nil
	})
}

// prepare checks a page, does what needs no write lock, and returns the steps that apply it.
func (r *receiver) prepare(ctx context.Context, p store.Page) (steps []step, err error) {
	for _, c := range p.Shared {
		if err := c.Check(); err != nil {
			return nil, err
		}
	}
	if err := r.define(p.Shared); err != nil {
		return nil, err
	}
	if len(p.Shared) > 0 {
		steps = append(steps, func(w *work) error { return w.applyShared(p.Shared, r.why) })
	}
	for _, h := range p.Kept {
		r.kept[h] = true
	}
	if p.Covered != nil {
		cover, err := r.db.merger.cover(ctx, *p.Covered, r.kept)
		if err != nil {
			return nil, err
		}
		steps = append(steps, cover)
	}
	if len(p.Log) > 0 {
		steps = append(steps, r.pushLog(p.Log))
	}
	for _, s := range p.Sets {
		if err := r.collectSet(s); err != nil {
			return nil, err
		}
		if s.Last {
			steps = append(steps, r.takeSet())
		}
	}
	return steps, nil
}

// maxDefineSteps bounds the steps of the schema for which an answer waits.
const maxDefineSteps = 1000

// define applies the definitions of tables among shared rows in advance, and creates the tables.
// Otherwise their rows in the same answer would be withheld, and then appear bit by bit.
func (r *receiver) define(shared []record.Changeset) error {
	var definitions []record.Changeset
	for _, c := range shared {
		n := 0
		for ; n < len(c.Records); n++ { // an answer begins with them
			if t := r.db.tables().ByID[c.Records[n].Table]; t == nil || !t.Engine {
				break
			}
		}
		if n == 0 {
			break
		}
		c.Records = c.Records[:n]
		definitions = append(definitions, c)
	}
	if len(definitions) == 0 {
		return nil
	}
	err := r.db.merger.run(func(w *work) error { return w.applyShared(definitions, r.why) })
	for i := 0; err == nil && i < maxDefineSteps && r.db.tender.changeSchema() == 0; i++ {
	}
	return err
}

// pushLog returns the step that applies changesets of the peer's log.
func (r *receiver) pushLog(cs []record.Changeset) step {
	out := r.db.merger.refuseMalformed(cs)
	return func(w *work) error {
		w.logOtherRows()
		if err := w.push(cs, out); err != nil {
			return err
		}
		for _, o := range out {
			r.short = r.short || o.Status == store.Refused
			r.db.metrics.delivered(o.Status).Inc()
		}
		return nil
	}
}

// collectSet keeps a part of a set in memory.
func (r *receiver) collectSet(s store.Set) error {
	if err := cmp.Or(r.db.merger.checkOwn(s.At.Incarnation), s.Check()); err != nil {
		return err
	}
	if s.At != r.at {
		r.at, r.set, r.staged = s.At, nil, 0
	}
	for _, rec := range s.Records {
		r.staged += len(rec.Key) + len(rec.Cells) + 128
	}
	if r.staged > maxStaged {
		return fmt.Errorf("the rows of node %s are over the limit of %d bytes", s.At.Incarnation.Node, maxStaged)
	}
	r.set = append(r.set, s.Records...)
	return nil
}

// takeSet returns the step that applies the set that is complete.
func (r *receiver) takeSet() step {
	at, set := r.at, r.set
	r.at, r.set, r.staged = record.Position{}, nil, 0
	return func(w *work) error {
		if at.Incarnation.Node == "" && r.short {
			return nil // it would cover the node whose changeset was refused
		}
		w.logOtherRows()
		return w.applyCopy(at, set, r.why)
	}
}

// applyShared merges shared rows of an answer. A repair also brings rows that the version vector
// covers.
func (w *work) applyShared(cs []record.Changeset, why store.Purpose) error {
	w.repairs = why != store.Sync
	for len(cs) > 0 {
		n, records := 0, 0
		for n < len(cs) && (n == 0 || records+len(cs[n].Records) <= record.MaxRecords) {
			records += len(cs[n].Records)
			n++
		}
		if _, err := w.mergeChangesets(cs[:n]); err != nil {
			return err
		}
		cs = cs[n:]
	}
	return nil
}

// cover returns the step that ends the shared part of an answer: this node has received what the
// peer has received. If this node was below the peer's tombstone horizon, it also drops the rows
// that the peer has deleted, and sets aside those that it may have deleted.
func (m *merger) cover(ctx context.Context, c store.Covered, kept map[record.Hash]bool) (step, error) {
	var gone []deletedRow
	if c.Listed {
		err := m.db.file.Inside.With(ctx, func(r *dbfile.Conn) (err error) {
			gone, err = m.findDeleted(ctx, r, c, kept)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return func(w *work) error {
		for _, g := range gone {
			if err := w.dropDeleted(g); err != nil {
				return err
			}
		}
		w.logOtherRows()
		w.st.have.Shared.Join(c.Shared)
		w.st.horizon.Join(c.Horizon)
		w.st.moves++
		w.group.whole = true
		return w.save()
	}, nil
}

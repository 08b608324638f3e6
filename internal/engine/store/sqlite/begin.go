package sqlite

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Begin implements [store.Store].
func (db *DB) Begin(ctx context.Context, known record.Position) error {
	err := db.writer.write(mode{durable: true}, func(w *work) error {
		if db.writer.st.begun {
			return nil
		}
		// This is one transaction with the new incarnation. Shared rows that the node wrote before
		// that position may be missing here, so peers must not see the position on its own.
		if own := db.recalled; db.writer.st.have.At(db.cfg.Node).Before(own.At) {
			if err := w.replaceRows(own.At, own.Records, store.Sync); err != nil {
				return err
			}
		}
		if db.writer.st.self.Boot <= known.Incarnation.Boot || db.writer.st.self.Boot <= db.writer.st.have.At(db.cfg.Node).Incarnation.Boot {
			if err := w.newIncarnation(known); err != nil {
				return err
			}
		}
		db.writer.st.begun = true
		return w.openIncarnation()
	})
	if err != nil {
		return fmt.Errorf("enable writes: %w", err)
	}
	if err := db.writer.locked(func() error { db.recalled = store.Set{}; return nil }); err != nil {
		return fmt.Errorf("enable writes: %w", err)
	}
	return ctx.Err()
}

// Begun waits until this node may write: see Begin.
func (db *DB) Begun(ctx context.Context) error {
	select {
	case <-db.begun:
		return nil
	default:
	}
	select {
	case <-db.begun:
		return nil
	case <-db.file.Stopped():
		return store.ErrClosed
	case <-ctx.Done():
		return &store.NotBegunError{Err: ctx.Err()}
	}
}

// beginWait is how long a request without a timeout or deadline waits for Begin.
const beginWait = 10 * time.Second

// awaitBegin is Begun for a request of a user, which does not wait for ever. A timeout of zero
// means none.
func (db *DB) awaitBegin(ctx context.Context, timeout time.Duration) error {
	select {
	case <-db.begun:
		return nil
	default:
	}
	if _, limited := ctx.Deadline(); timeout > 0 || !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(timeout, beginWait))
		defer cancel()
	}
	return db.Begun(ctx)
}

// laterCopyFound is called when a peer has a later copy of this node's rows. Before Begin, it
// makes sure that the next incarnation is above that copy. After Begin, the node keeps its own
// rows, and goes on under a new incarnation above the copy.
func (w *work) laterCopyFound(known record.Position) error {
	if !w.st.begun {
		_, err := w.incarnationID(known.Incarnation)
		return err
	}
	if err := w.newIncarnation(known); err != nil {
		return err
	}
	w.db.cfg.Logger.Info("a peer has a later version of this node's rows; keeping the local rows, which will replace the peer's version", "start", w.st.self.String(), "met", known.String())
	return w.openIncarnation()
}

// openIncarnation writes the first changeset of a new incarnation, which has no records.
func (w *work) openIncarnation() error {
	st := w.st
	c := record.Changeset{Incarnation: st.self, Sequence: 1, Prev: st.have.At(st.self.Node), Wall: w.db.cfg.Now().UnixMilli()}
	w.logChangeset(c, st.selfID, nil)
	w.group.local = append(w.group.local, c)
	return nil
}

// Evict implements [store.Store].
func (db *DB) Evict(_ context.Context, node record.Node, known record.Position) (at record.Position, err error) {
	err = db.writer.write(mode{durable: true}, func(w *work) error {
		boot := max(known.Incarnation.Boot, db.writer.st.have.At(node).Incarnation.Boot, uint64(max(0, db.cfg.Now().Unix()-1))) + 1
		if boot >= record.MaxBoot || node == db.cfg.Node {
			return fmt.Errorf("the node's start counter (boot number) cannot be raised above %d", boot-1)
		}
		at = record.Position{Incarnation: record.Incarnation{Node: node, Boot: boot, Bits: db.cfg.Rand()}}
		if err := w.replaceRows(at, nil, store.Sync); err != nil {
			return err
		}
		w.group.local = append(w.group.local, record.Changeset{Incarnation: at.Incarnation})
		return nil
	})
	if err != nil {
		return at, fmt.Errorf("evict %s: %w", node, err)
	}
	return at, nil
}

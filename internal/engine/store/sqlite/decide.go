package sqlite

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Withheld returns the withheld record with a content hash. The record may be a stub.
func (db *DB) Withheld(ctx context.Context, hash record.Hash) (store.Withheld, record.Record, error) {
	s, err := db.snapshot(ctx)
	if err != nil {
		return store.Withheld{}, record.Record{}, fmt.Errorf("read withheld record %v: %w", hash, err)
	}
	defer s.Close()
	var out store.Withheld
	var rec record.Record
	err = s.read(func(_ context.Context, c *dbfile.Conn) error {
		h, err := findWithheld(c, hash)
		if err == nil {
			var w record.Incarnation
			if w, err = s.writer(c, h.incarnation); err == nil {
				out, rec = db.listed(h, record.Position{Incarnation: w, Sequence: h.sequence}), h.Record
			}
		}
		return err
	})
	return out, rec, err
}

func findWithheld(c *dbfile.Conn, hash record.Hash) (*withheldRecord, error) {
	r, err := c.Row(sqlWithheldByHash, hash[:])
	if err != nil {
		return nil, err
	}
	if r == nil {
		return nil, fmt.Errorf("record %v: %w", hash, store.ErrNotWithheld)
	}
	return readWithheld(r), nil
}

// Release checks a withheld record again, and shows it if its table can. Otherwise it returns
// [store.ErrWithheld] with the reason.
func (db *DB) Release(ctx context.Context, hash record.Hash) error {
	var h *withheldRecord
	err := db.file.Inside.With(ctx, func(c *dbfile.Conn) (err error) {
		h, err = findWithheld(c, hash)
		return err
	})
	if err != nil {
		return fmt.Errorf("release: %w", err)
	}
	switch {
	case h.reason == store.ReasonOwner:
		return fmt.Errorf("release %v: %w: it was written by a node that does not own the row, so it can never be applied; discard it with 'firebreak withheld discard'",
			hash, store.ErrWithheld)
	case h.reason == store.ReasonLate:
		if err := db.releaseLate(ctx, h); err != nil {
			return fmt.Errorf("release %v: %w", hash, err)
		}
		return nil
	case h.Stub != nil:
		return fmt.Errorf("release %v: %w: its values were discarded; "+
			"it will be applied when another node sends the complete record", hash, store.ErrWithheld)
	}
	if err := db.merger.releaseAlone(h, true); err != nil {
		return fmt.Errorf("release %v: %w", hash, err)
	}
	var still store.Withheld
	if still, _, err = db.Withheld(ctx, hash); err == nil {
		return fmt.Errorf("release %v: %w: %s: %s", hash, store.ErrWithheld, still.Reason, still.Detail)
	}
	return nil
}

// releaseLate writes a record that was set aside as a new write of this node, which replaces it.
func (db *DB) releaseLate(ctx context.Context, h *withheldRecord) error {
	_, err := db.update(ctx, mode{}, func(x *tx) error {
		if _, err := findWithheld(x.c, h.hash); err != nil { // a later write has replaced it
			return err
		}
		var r rowWrite
		err := x.incoming(&r, x.sourceOf(h), h.Record)
		if err == nil {
			err = r.check(x.work)
		}
		if err != nil {
			return err
		}
		if r.refusal.reason != "" {
			return fmt.Errorf("%w: %s: %s", store.ErrWithheld, r.refusal.reason, r.refusal.detail)
		}
		return x.Put(r.table.Name, r.row)
	})
	return err
}

// Discard deletes the cells of a withheld record. The stub that remains counts as received, and is
// passed on to peers instead of the record. A record that was set aside leaves no stub.
func (db *DB) Discard(ctx context.Context, hash record.Hash) error {
	err := db.writer.write(mode{durable: true}, func(w *work) error {
		h, err := findWithheld(w.c, hash)
		if err == nil && h.reason == store.ReasonLate {
			return w.dropWithheld(h)
		}
		if err != nil || h.Stub != nil {
			return err
		}
		w.count(h, -1)
		h.Cells = nil
		w.count(h, 1)
		return w.c.Exec(`UPDATE _fb_withheld SET stub = 1, cells = x'' WHERE hash = ?`, hash[:])
	})
	if err != nil {
		return fmt.Errorf("discard: %w", err)
	}
	return nil
}

package sqlite

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// deletedRow is a shared row that a peer has deleted: the peer has received it and no longer has
// it.
type deletedRow struct {
	table    *layout.Table // nil if the record is withheld
	key      []record.Value
	withheld record.Hash
	at       record.Position
}

// findDeleted returns the rows that shared covers and that are not in kept.
func (m *merger) findDeleted(ctx context.Context, c *dbfile.Conn, shared record.Vector, kept map[record.Hash]struct{}) (out []deletedRow, err error) {
	starts, err := startsIn(ctx, c)
	if err != nil {
		return nil, err
	}
	gone := func(t record.TableID, k record.Key, at record.Position) bool {
		_, stays := kept[store.HashOfRow(t, k, at)]
		return !stays && shared.Covers(at)
	}
	for _, t := range m.db.tables().All {
		if t.Kind != record.Shared && t.Kind != record.Ranked {
			continue
		}
		err := c.Rows(ctx, "SELECT _fb_w, _fb_v, "+layout.List(keyNames(t))+" FROM "+t.Metadata, nil, func(r []record.Value) error {
			key, err := record.EncodeKey(r[2:]...)
			at := record.Position{Incarnation: starts[r[0].Int], Sequence: record.Sequence(r[1].Int)}
			if err == nil && gone(t.ID, key, at) {
				out = append(out, deletedRow{table: t, key: r[2:], at: at})
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	err = c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
		h := readWithheld(r)
		at := record.Position{Incarnation: starts[h.incarnation], Sequence: h.sequence}
		if h.Kind != record.Owned && gone(h.Table, h.Key, at) {
			out = append(out, deletedRow{withheld: h.hash, at: at})
		}
		return nil
	})
	return out, err
}

func startsIn(ctx context.Context, c *dbfile.Conn) (map[int64]record.Incarnation, error) {
	out := map[int64]record.Incarnation{}
	err := c.Rows(ctx, sqlStarts, nil, func(r []record.Value) error {
		out[r[0].Int] = record.Incarnation{Node: record.Node(r[1].Data), Boot: uint64(r[2].Int), Bits: uint64(r[3].Int)}
		return nil
	})
	return out, err
}

// dropDeleted drops a row, unless it has changed since findDeleted.
func (w *work) dropDeleted(g deletedRow) error {
	if g.table == nil {
		r, err := w.c.Row(sqlWithheldByHash, g.withheld[:])
		if err != nil || r == nil {
			return err
		}
		return w.dropWithheld(readWithheld(r))
	}
	s, err := storedFor(w.c, g.table, g.key)
	if err != nil || s == nil || w.st.positionOf(s.incarnation, s.sequence) != g.at {
		return err
	}
	if err := w.putRow(g.table, g.key, s.row, nil); err != nil {
		return err
	}
	key, err := record.EncodeKey(g.key...)
	if err != nil {
		return err
	}
	w.noteChange(g.table, key, s.row, nil, true, &source{})
	return w.c.Write(g.table.RemoveMetadata, g.key)
}

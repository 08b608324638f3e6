package sqlite

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
	"github.com/firebreak-dev/firebreak/internal/engine/store/merge"
)

// deletedRow is a shared row that a peer has deleted, or may have deleted: see [merge.Listed].
type deletedRow struct {
	table    *layout.Table // nil if the record is withheld
	key      []record.Value
	withheld record.Hash
	at       record.Position
	action   merge.Action
}

// findDeleted returns the rows that do not stay, now that a peer has listed its own in kept.
func (m *merger) findDeleted(ctx context.Context, c *dbfile.Conn, peer store.Covered, kept map[record.Hash]bool) (out []deletedRow, err error) {
	starts, err := startsIn(ctx, c)
	if err != nil {
		return nil, err
	}
	add := func(r record.Record, g deletedRow) {
		if g.action = merge.Listed(r, g.at, peer, kept); g.action != merge.Show {
			out = append(out, g)
		}
	}
	for _, t := range m.db.tables().All {
		if t.Kind != record.Shared && t.Kind != record.Ranked {
			continue
		}
		err := c.Rows(ctx, "SELECT _fb_w, _fb_v, _fb_ord, _fb_del, "+layout.List(keyNames(t))+" FROM "+t.Metadata, nil, func(r []record.Value) error {
			key, err := record.EncodeKey(r[4:]...)
			at := record.Position{Incarnation: starts[r[0].Int], Sequence: record.Sequence(r[1].Int)}
			add(record.Record{Table: t.ID, Kind: t.Kind, Key: key, Order: r[2].Data, Deleted: r[3].Int != 0}, deletedRow{table: t, key: r[4:], at: at})
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	err = c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
		h := readWithheld(r)
		at := record.Position{Incarnation: starts[h.incarnation], Sequence: h.sequence}
		if h.Kind != record.Owned && h.replicates() {
			add(h.Record, deletedRow{withheld: h.hash, at: at})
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

// dropDeleted drops a row or sets it aside, unless it has changed since findDeleted.
func (w *work) dropDeleted(g deletedRow) error {
	if g.table == nil {
		r, err := w.c.Row(sqlWithheldByHash, g.withheld[:])
		if err != nil || r == nil {
			return err
		}
		h := readWithheld(r)
		if err := w.dropWithheld(h); err != nil || g.action != merge.SetAside {
			return err
		}
		return w.setAside(h.Record, w.sourceOf(h))
	}
	s, err := storedFor(w.c, g.table, g.key)
	if err != nil || s == nil || w.st.positionOf(s.incarnation, s.sequence) != g.at {
		return err
	}
	if err := w.putRow(g.table, g.key, s.row, nil); err != nil {
		return err
	}
	r, err := s.record(g.table, g.key)
	if err == nil && g.action == merge.SetAside {
		err = w.setAside(r, &source{at: g.at, id: s.incarnation, wall: s.wall})
	}
	if err != nil {
		return err
	}
	w.noteChange(g.table, r.Key, s.row, nil, true, &source{})
	return w.c.Write(g.table.RemoveMetadata, g.key)
}

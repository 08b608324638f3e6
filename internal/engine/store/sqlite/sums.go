package sqlite

import (
	"context"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
)

// Sums implements [store.Store]. It reads every row, so it is slow.
func (db *DB) Sums(ctx context.Context) (store.Sums, error) {
	s, err := db.snapshot(ctx)
	if err != nil {
		return store.Sums{}, fmt.Errorf("compute row checksums: %w", err)
	}
	defer s.Close()
	var out store.Sums
	err = s.read(func(ctx context.Context, c *dbfile.Conn) error {
		st, err := loadState(c)
		if err != nil {
			return err
		}
		out = store.Sums{Nodes: map[record.Node]store.NodeSum{}, Shared: st.have.Shared}
		for n, at := range st.have.Nodes {
			out.Nodes[n] = store.NodeSum{At: at}
		}
		return db.sum(ctx, c, s, st, &out)
	})
	if err != nil {
		return store.Sums{}, fmt.Errorf("compute row checksums: %w", err)
	}
	return out, nil
}

// sum adds the hashes of all rows to out. If a record is withheld, it replaces the visible row.
func (db *DB) sum(ctx context.Context, c *dbfile.Conn, s *snapshot, st *state, out *store.Sums) error {
	hasher := record.NewHasher(db.cfg.Fleet, db.cfg.Cluster)
	add := func(r record.Record, at record.Position, node record.Node) {
		if r.Deleted {
			return
		}
		h := hasher.Hash(r, at)
		if r.Kind != record.Owned {
			b := &out.Rows[store.BucketOf(r.Table, r.Key)]
			*b = b.Add(h)
			return
		}
		n := out.Nodes[node]
		n.Sum = n.Sum.Add(h)
		out.Nodes[node] = n
	}
	withheld := map[rowKey]bool{}
	err := c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
		if h := readWithheld(r); h.replicates() {
			withheld[rowKey{h.Table, h.Key}] = true
			add(h.Record, st.positionOf(h.incarnation, h.sequence), st.incarnations[h.incarnation].Node)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, t := range s.tables.All {
		if t.Kind == 0 {
			continue
		}
		err := eachRow(ctx, c, t, func(s *stored, key []record.Value) error {
			rec, err := s.record(t, key)
			if err == nil && !withheld[rowKey{t.ID, rec.Key}] {
				add(rec, st.positionOf(s.incarnation, s.sequence), record.Node(key[0].Data))
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	return nil
}

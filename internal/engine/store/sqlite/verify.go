package sqlite

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// maxDamage limits the finds that are listed.
const maxDamage = 1000

// Verify reads every row and checks it: that it can be encoded as a record, that each shared row
// has metadata, and that metadata has a row. It reads from one snapshot, while writes go on. It
// does not compare rows with those of peers, which repair does. It also checks the structure of the
// file, because reading the replicated rows touches neither indexes nor local tables.
func (db *DB) Verify(ctx context.Context) (store.Verification, error) {
	s, err := db.snapshot(ctx)
	if err != nil {
		return store.Verification{}, fmt.Errorf("verify: %w", err)
	}
	defer s.Close()
	v := verifier{s: s}
	err = s.read(func(use context.Context, c *dbfile.Conn) error {
		use, stop := context.WithCancel(use)
		defer stop()
		defer context.AfterFunc(ctx, stop)()
		return v.run(use, c)
	})
	if err != nil {
		return v.out, fmt.Errorf("verify: %w", err)
	}
	return v.out, nil
}

type verifier struct {
	s      *snapshot
	out    store.Verification
	starts map[int64]record.Incarnation
}

func (v *verifier) found(table string, key []record.Value, format string, args ...any) {
	if len(v.out.Damage) == maxDamage {
		v.out.More++
		return
	}
	v.out.Damage = append(v.out.Damage, store.Damage{Table: table, Key: slices.Clone(key), What: fmt.Sprintf(format, args...)})
}

func (v *verifier) run(ctx context.Context, c *dbfile.Conn) (err error) {
	if err := dbfile.QuickCheck(ctx, c, ""); errors.Is(err, dbfile.ErrDamaged) {
		v.found("", nil, "%v", err)
	} else if err != nil {
		return err
	}
	if v.starts, err = startsIn(ctx, c); err != nil {
		return err
	}
	v.out.Writers = len(v.starts)
	for _, t := range v.s.tables.All {
		if t.Kind == 0 {
			continue
		}
		if err := v.table(ctx, c, t); err != nil {
			return fmt.Errorf("table %s: %w", t.Name, err)
		}
	}
	hasher := record.NewHasher(v.s.db.cfg.Fleet, v.s.db.cfg.Cluster)
	return c.Rows(ctx, sqlWithheldAll, nil, func(r []record.Value) error {
		v.out.Withheld++
		h := readWithheld(r)
		if got := hasher.Hash(h.Record, record.Position{Incarnation: v.starts[h.incarnation], Sequence: h.sequence}); got != h.hash {
			cols, _ := h.Key.Columns()
			v.found(v.s.tables.NameOf(h.Table), cols, "is withheld and has hash %v, but was received with hash %v", got, h.hash)
		}
		return nil
	})
}

func (v *verifier) table(ctx context.Context, c *dbfile.Conn, t *layout.Table) error {
	if err := eachRow(ctx, c, t, func(s *stored, key []record.Value) error { v.row(t, s, key); return nil }); err != nil {
		return err
	}
	if t.Kind == record.Owned {
		return nil
	}
	return v.orphans(ctx, c, t)
}

func (v *verifier) row(t *layout.Table, s *stored, key []record.Value) {
	v.out.Rows++
	there := s.row[0].Type != record.Null
	if t.Kind != record.Owned {
		switch _, known := v.starts[s.incarnation]; {
		case !known:
			v.found(t.Name, key, "was written by unknown node incarnation %d", s.incarnation)
			return
		case s.deleted != 0 && there:
			v.found(t.Name, key, "exists, but is recorded as deleted")
			return
		case s.deleted == 0 && !there:
			v.found(t.Name, key, "is missing")
			return
		}
	}
	r, err := s.record(t, key)
	if err == nil && s.deleted == 0 {
		_, _, _, err = t.Decode(r, key)
	}
	if err != nil {
		v.found(t.Name, key, "%v", err)
	}
}

// orphans finds shared rows without metadata.
func (v *verifier) orphans(ctx context.Context, c *dbfile.Conn, t *layout.Table) error {
	key := keyNames(t)
	sql := fmt.Sprintf("SELECT %s FROM %s t WHERE NOT EXISTS (SELECT 1 FROM %s r WHERE %s)", layout.List(layout.Prefix("t.", key)), schema.Quote(t.Name), t.Metadata, layout.SameKey(key, "r.", "t."))
	return c.Rows(ctx, sql, nil, func(r []record.Value) error {
		v.found(t.Name, r, "exists, but has no replication metadata")
		return nil
	})
}

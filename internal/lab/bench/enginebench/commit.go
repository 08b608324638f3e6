package enginebench

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// manyWriters is how many goroutines write at once, beside a case of only one.
const manyWriters = 128

func commit(ctx context.Context, r *bench.Run) error {
	memory, err := r.MemoryDir(256 << 20)
	if err != nil {
		return err
	}
	disk, err := r.DiskDir(256 << 20)
	if err != nil {
		return err
	}
	return errors.Join(commitIn(ctx, r, memory, sqlite.OS), commitIn(ctx, r, disk, sqlite.Fsync))
}

// commitIn measures one durability.
func commitIn(ctx context.Context, r *bench.Run, dir string, durability sqlite.Durability) error {
	e, err := openEngine(ctx, r, dir, machinesTable(), durability)
	if err != nil {
		return err
	}
	p, err := openPlain(r, dir, durability == sqlite.Fsync)
	if err != nil {
		return err
	}
	if err := e.write(ctx, e.ownRows(rowsEach), 1); err != nil {
		return err
	}
	p.prepare(p.insert, rowsOf(0, 0, rowsEach))
	if err := p.run(); err != nil {
		return err
	}
	name := "no fsync"
	if durability == sqlite.Fsync {
		name = "fsync"
	}
	for _, writers := range []int{1, manyWriters} {
		var rows []store.Row
		ours := bench.Side{
			Prepare: func(ops int) error { rows = e.ownRows(ops); return nil },
			Do:      func(ctx context.Context, _ int) error { return e.write(ctx, rows, writers) },
		}
		plain := bench.Side{
			Prepare: func(ops int) error {
				p.batches = p.batches[:0]
				for i := range ops {
					p.prepare(p.update, rowsOf(0, i%rowsEach, 1))
				}
				return nil
			},
			Do: func(context.Context, int) error { return p.run() },
		}
		err := r.Compare(ctx, bench.Pair{
			Name: fmt.Sprintf("%s, %d concurrent", name, writers), Subject: ours, Baseline: plain, Step: writers,
			CPU: new(bench.AtMost(1.5)),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// ownRows makes new values for rows of this node.
func (e *engineDB) ownRows(count int) []store.Row {
	out := make([]store.Row, count)
	for i := range out {
		out[i] = e.make.row(rowKey{ID: i % rowsEach})
	}
	return out
}

// write commits each row in a transaction of its own, by several goroutines.
func (e *engineDB) write(ctx context.Context, rows []store.Row, writers int) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range writers {
		g.Go(func() error {
			for j := i; j < len(rows); j += writers {
				c, err := e.db.Update(ctx, func(tx store.Tx) error { return tx.Put(e.table.Name, rows[j]) })
				if err != nil {
					return err
				}
				if c.Records != 1 {
					return fmt.Errorf("%d records of a row that changed", c.Records)
				}
			}
			return nil
		})
	}
	return g.Wait()
}

package enginebench

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

// workload is what peers send in one transaction.
type workload struct {
	name    string
	rows    int
	writers int  // that share the rows
	fresh   bool // rows are new and come in the order of their keys, else random ones change
	limit   float64
}

// sharedTable has the columns of the machines, but any node may write its rows.
func sharedTable() schema.Table {
	t := machinesTable()
	t.Name, t.Kind = "shared_machines", record.Shared
	return t.WithIDs()
}

func apply(ctx context.Context, r *bench.Run) error {
	err := applyTo(ctx, r, machinesTable(),
		workload{"an update", 1, 1, false, 1.3}, workload{"100 updates of 10 writers", 100, 10, false, 1.3}, workload{"1000 new rows", 1000, 1, true, 2})
	if err != nil {
		return err
	}
	return applyTo(ctx, r, sharedTable(), workload{"an update", 1, 1, false, 1.8}, workload{"100 updates of 10 writers", 100, 10, false, 1.8})
}

func applyTo(ctx context.Context, r *bench.Run, table schema.Table, loads ...workload) (err error) {
	dir, err := r.MemoryDir(2 * tableRows * bytesPerRow)
	if err != nil {
		return err
	}
	o, err := openEngine(ctx, dir, r.Seed, table, sqlite.Config{Durability: sqlite.OS})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, o.db.Close()) }()
	p, err := openPlain(dir, r.Seed, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.db.Close()) }()
	if err := errors.Join(o.fill(ctx, workers), p.fill()); err != nil {
		return err
	}
	for _, l := range loads {
		name := l.name
		if table.Kind == record.Shared {
			name += ", shared table"
		}
		target := bench.AtMost(l.limit)
		if err := r.Compare(ctx, bench.Pair{Name: name, Subject: l.apply(o, workers), Baseline: l.update(p), Step: l.rows, CPU: &target}); err != nil {
			return err
		}
	}
	return nil
}

// apply is the side of the store, which has the rows of so many workers.
func (l workload) apply(o *engineDB, workers int) bench.Side {
	next := 0
	return bench.Side{
		Prepare: func(ops int) error {
			o.batches = o.batches[:0]
			for range ops / l.rows {
				c, err := o.changesets(l.keys(o.make, workers, &next))
				if err != nil {
					return err
				}
				o.batches = append(o.batches, c)
			}
			return nil
		},
		Do: func(ctx context.Context, _ int) error { return o.push(ctx) },
	}
}

// update is the side of plain SQLite.
func (l workload) update(p *plainDB) bench.Side {
	next := 0
	return bench.Side{
		Prepare: func(ops int) error {
			sql := p.update
			if l.fresh {
				sql = p.insert
			}
			p.batches = p.batches[:0]
			for range ops / l.rows {
				p.prepare(sql, l.keys(p.make, workers, &next))
			}
			return nil
		},
		Do: func(context.Context, int) error { return p.run() },
	}
}

// keys chooses the rows of one transaction. Equal makers choose equal rows.
func (l workload) keys(m *rowMaker, workers int, next *int) (out []rowKey) {
	if l.fresh {
		*next += l.rows
		return rowsOf(lastWorker, *next-l.rows, l.rows)
	}
	for _, w := range m.some(l.writers, workers) {
		for _, id := range m.some(l.rows/l.writers, rowsEach) {
			out = append(out, rowKey{Worker: w + 1, ID: id})
		}
	}
	return out
}

package enginebench

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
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
		workload{name: "an update", rows: 1, writers: 1, limit: 1.3},
		workload{name: "100 updates from 10 writers", rows: 100, writers: 10, limit: 1.3},
		workload{name: "1000 new rows", rows: 1000, writers: 1, fresh: true, limit: 2})
	if err != nil {
		return err
	}
	err = applyTo(ctx, r, sharedTable(),
		workload{name: "an update, shared table", rows: 1, writers: 1, limit: 1.8},
		workload{name: "100 updates from 10 writers, shared table", rows: 100, writers: 10, limit: 1.8})
	if err != nil {
		return err
	}
	return compareSizes(ctx, r)
}

func applyTo(ctx context.Context, r *bench.Run, table schema.Table, loads ...workload) error {
	defer r.Release()
	e, err := openFilled(ctx, r, table, workers)
	if err != nil {
		return err
	}
	p, err := openPlain(r, e.dir, false)
	if err != nil {
		return err
	}
	if err := p.fill(); err != nil {
		return err
	}
	for _, w := range loads {
		err := r.Compare(ctx, bench.Pair{
			Name: w.name, Subject: w.apply(e, workers), Baseline: w.update(p), Step: w.rows,
			CPU: new(bench.AtMost(w.limit)),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// compareSizes compares updates of random rows in a large table with those in a small one.
func compareSizes(ctx context.Context, r *bench.Run) error {
	var sides [2]bench.Side
	for i, workers := range []int{250, 1} {
		e, err := openFilled(ctx, r, machinesTable(), workers)
		if err != nil {
			return err
		}
		sides[i] = workload{rows: 1, writers: 1}.apply(e, workers)
	}
	return r.Compare(ctx, bench.Pair{
		Name: "an update among 250,000 rows vs. 1,000", Subject: sides[0], Baseline: sides[1],
		CPU: new(bench.AtMost(1.5)),
	})
}

// apply is the side of the store, which has the rows of so many workers.
func (w workload) apply(e *engineDB, workers int) bench.Side {
	next := 0
	return bench.Side{
		Prepare: func(ops int) error {
			e.batches = e.batches[:0]
			for range ops / w.rows {
				c, err := e.changesets(w.keys(e.make, workers, &next))
				if err != nil {
					return err
				}
				e.batches = append(e.batches, c)
			}
			return nil
		},
		Do: func(ctx context.Context, _ int) error { return e.push(ctx) },
	}
}

// update is the side of plain SQLite.
func (w workload) update(p *plainDB) bench.Side {
	next := 0
	return bench.Side{
		Prepare: func(ops int) error {
			sql := p.update
			if w.fresh {
				sql = p.insert
			}
			p.batches = p.batches[:0]
			for range ops / w.rows {
				p.prepare(sql, w.keys(p.make, workers, &next))
			}
			return nil
		},
		Do: func(context.Context, int) error { return p.run() },
	}
}

// keys chooses the rows of one transaction. Equal makers choose equal rows.
func (w workload) keys(m *rowMaker, workers int, next *int) (out []rowKey) {
	if w.fresh {
		*next += w.rows
		return rowsOf(lastWorker, *next-w.rows, w.rows)
	}
	for _, worker := range m.some(w.writers, workers) {
		for _, id := range m.some(w.rows/w.writers, rowsEach) {
			out = append(out, rowKey{Worker: worker + 1, ID: id})
		}
	}
	return out
}

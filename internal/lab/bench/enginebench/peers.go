package enginebench

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

const (
	tableRows   = 100_000
	rowsEach    = 1000 // of each worker
	workers     = tableRows / rowsEach
	bytesPerRow = 1200 // of free space, with the log and all else beside a row
	lastWorker  = 9999 // its rows come last in the order of keys
)

// engineDB is a store that gets changesets of peers. Worker 0 is its own.
type engineDB struct {
	db        *sqlite.DB
	dir       string
	table     schema.Table
	make      *rowMaker
	clock     hlc.Timestamp           // of the last record
	sequences map[int]record.Sequence // of the last changeset, by worker
	batches   [][]record.Changeset    // prepared; each becomes one transaction
}

// openEngine opens a new store with one table in dir. It is closed after the bench.
func openEngine(ctx context.Context, r *bench.Run, dir string, t schema.Table, d sqlite.Durability) (*engineDB, error) {
	db, err := sqlite.Open(ctx, sqlite.Config{
		Path: filepath.Join(dir, "ours.db"), Fleet: "bench", Cluster: "region/bench",
		Node: record.Node(workerName(0)), Tables: []schema.Table{t}, Durability: d,
	})
	if err != nil {
		return nil, err
	}
	r.Cleanup(db.Close)
	db.TellOld(false) // as in a node without watches of queries
	return &engineDB{
		db: db, dir: dir, table: t, make: newRowMaker(r.Seed),
		clock: hlc.At(time.Now()), sequences: map[int]record.Sequence{},
	}, nil
}

// openFilled opens a store on tmpfs that has the rows of so many workers.
func openFilled(ctx context.Context, r *bench.Run, t schema.Table, workers int) (*engineDB, error) {
	dir, err := r.MemoryDir(2 * uint64(workers) * rowsEach * bytesPerRow)
	if err != nil {
		return nil, err
	}
	e, err := openEngine(ctx, r, dir, t, sqlite.OS)
	if err != nil {
		return nil, err
	}
	for w := range workers {
		c, err := e.changesets(rowsOf(w+1, 0, rowsEach))
		if err != nil {
			return nil, err
		}
		e.batches = [][]record.Changeset{c}
		if err := e.push(ctx); err != nil {
			return nil, fmt.Errorf("fill: %w", err)
		}
	}
	return e, nil
}

// changesets makes new values for rows: one changeset for each run of rows of one worker.
func (e *engineDB) changesets(keys []rowKey) ([]record.Changeset, error) {
	var out []record.Changeset
	for i, k := range keys {
		if i == 0 || k.Worker != keys[i-1].Worker {
			e.sequences[k.Worker]++
			from := record.Incarnation{Node: record.Node(workerName(k.Worker)), Boot: 5, Bits: 1}
			out = append(out, record.Changeset{Incarnation: from, Sequence: e.sequences[k.Worker], Wall: 1})
		}
		e.clock++
		r, err := e.table.Record(e.make.row(k), record.TimestampOrder(e.clock))
		if err != nil {
			return nil, err
		}
		c := &out[len(out)-1]
		c.Records = append(c.Records, r)
	}
	return out, nil
}

// push applies the prepared batches. Each changeset has to be new.
func (e *engineDB) push(ctx context.Context) error {
	for _, b := range e.batches {
		outcomes, err := e.db.Push(ctx, b)
		if err != nil {
			return err
		}
		for _, x := range outcomes {
			if x.Status != store.Applied || x.Withheld > 0 {
				return fmt.Errorf("outcome %v, %d withheld: %v", x.Status, x.Withheld, x.Err)
			}
		}
	}
	return nil
}

// rowsOf lists count rows of a worker.
func rowsOf(worker, first, count int) []rowKey {
	out := make([]rowKey, count)
	for i := range out {
		out[i] = rowKey{Worker: worker, ID: first + i}
	}
	return out
}

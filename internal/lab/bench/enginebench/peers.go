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
	table     schema.Table
	make      *rowMaker
	clock     hlc.Timestamp           // of the last record
	sequences map[int]record.Sequence // of the last changeset, by worker
	batches   [][]record.Changeset    // prepared; each becomes one transaction
}

// openEngine opens a new store with one table. The caller closes its db.
func openEngine(ctx context.Context, dir string, seed uint64, table schema.Table, cfg sqlite.Config) (*engineDB, error) {
	cfg.Path, cfg.Fleet, cfg.Cluster = filepath.Join(dir, "ours.db"), "bench", "region/bench"
	cfg.Node, cfg.Tables = record.Node(workerName(0)), []schema.Table{table}
	db, err := sqlite.Open(ctx, cfg)
	if err != nil {
		return nil, err
	}
	db.TellOld(false) // as in a node without watches of queries
	return &engineDB{db: db, table: table, make: newRowMaker(seed), clock: hlc.At(time.Now()), sequences: map[int]record.Sequence{}}, nil
}

// changesets makes new values for rows: one changeset for each run of rows of one worker.
func (o *engineDB) changesets(keys []rowKey) ([]record.Changeset, error) {
	var out []record.Changeset
	for i, k := range keys {
		if i == 0 || k.Worker != keys[i-1].Worker {
			o.sequences[k.Worker]++
			from := record.Incarnation{Node: record.Node(workerName(k.Worker)), Boot: 5, Bits: 1}
			out = append(out, record.Changeset{Incarnation: from, Sequence: o.sequences[k.Worker], Wall: 1})
		}
		o.clock++
		r, err := o.table.Record(o.make.row(k), record.StampOrder(o.clock))
		if err != nil {
			return nil, err
		}
		c := &out[len(out)-1]
		c.Records = append(c.Records, r)
	}
	return out, nil
}

// push applies the prepared batches. Each changeset has to be new.
func (o *engineDB) push(ctx context.Context) error {
	for _, b := range o.batches {
		outcomes, err := o.db.Push(ctx, b)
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

// fill inserts the rows of so many workers.
func (o *engineDB) fill(ctx context.Context, workers int) error {
	for w := range workers {
		c, err := o.changesets(rowsOf(w+1, 0, rowsEach))
		if err != nil {
			return err
		}
		o.batches = [][]record.Changeset{c}
		if err := o.push(ctx); err != nil {
			return fmt.Errorf("fill: %w", err)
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

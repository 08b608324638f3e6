package enginebench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/plainsqlite"
)

func spread(ctx context.Context, r *bench.Run) error {
	for _, c := range []struct {
		nodes int
		loss  float64
	}{{50, 0.05}, {128, 0}} {
		if err := spreadIn(ctx, r, c.nodes, c.loss); err != nil {
			return fmt.Errorf("%d nodes, loss %v: %w", c.nodes, c.loss, err)
		}
	}
	return nil
}

// spreadIn has random nodes write, and counts how often each row was sent.
func spreadIn(ctx context.Context, r *bench.Run, nodes int, loss float64) error {
	const writes, every = 300, 5 * time.Millisecond
	s, err := newSimulated(ctx, r.Seed, nodes, loss)
	if err != nil {
		return err
	}
	arrivedBefore, takenBefore := s.count()
	clear(s.Traffic)
	for range writes {
		if err := errors.Join(s.write(s.make.pick(nodes), s.row(s.make.pick(20))), s.pass(ctx, every)); err != nil {
			return err
		}
	}
	payload, control := s.sent()
	if err := s.settle(ctx); err != nil {
		return err
	}
	arrived, taken := s.count()
	arrived, taken = arrived-arrivedBefore, taken-takenBefore
	// Even without loss, a routine sync can bring a row before its push arrives.
	if all := uint64(writes * (nodes - 1)); loss == 0 && taken < all*99/100 {
		return fmt.Errorf("pushes made only %d of %d deliveries", taken, all)
	}
	name, limit := fmt.Sprintf("%d nodes", nodes), 1.05
	if loss > 0 {
		name, limit = fmt.Sprintf("%s, %.0f %% loss", name, 100*loss), 1.5
	}
	r.Count(name+": sends per delivery", float64(arrived)/float64(taken), "", bench.AtMost(limit))
	if loss == 0 {
		r.Count(name+": control bytes relative to payload", 100*float64(control)/float64(payload), "%", bench.AtMost(10))
	}
	return nil
}

// stateColumn is the place of a machine's state in its row.
const stateColumn = 3

func countBytes(ctx context.Context, r *bench.Run) error {
	s, err := newSimulated(ctx, r.Seed, 2, 0)
	if err != nil {
		return err
	}
	var rows []store.Row
	insert := func() store.Row {
		rows = append(rows, s.row(len(rows)))
		return rows[len(rows)-1]
	}
	changes := 0
	change := func() store.Row { // only its state
		changes++
		i := changes % len(rows)
		next := append(store.Row{}, rows[i]...)
		next[stateColumn] = record.Of("started")
		if rows[i][stateColumn].Data == "started" {
			next[stateColumn] = record.Of("stopping")
		}
		rows[i] = next
		return next
	}
	for range 2000 {
		if err := s.write(0, insert()); err != nil {
			return err
		}
	}
	for _, c := range []struct {
		name  string
		row   func() store.Row
		each  int // rows of a transaction
		limit float64
	}{
		{"changed state", change, 1, 90},
		{"changed state, 10 in a transaction", change, 10, 40},
		{"new row", insert, 1, 120},
	} {
		if err := s.settle(ctx); err != nil {
			return err
		}
		clear(s.Traffic)
		const transactions = 100
		for range transactions {
			var some []store.Row
			for range c.each {
				some = append(some, c.row())
			}
			if err := errors.Join(s.write(0, some...), s.pass(ctx, 10*time.Millisecond)); err != nil {
				return err
			}
		}
		r.Count(c.name, float64(s.Traffic["push"])/float64(transactions*c.each), "B", bench.AtMost(c.limit))
	}
	clear(s.Traffic)
	s.replace(1)
	if err := s.settle(ctx); err != nil {
		return err
	}
	payload, control := s.sent()
	r.Count("row for a new node", float64(payload+control)/float64(len(rows)), "B", bench.AtMost(45))
	return diskBytes(ctx, r)
}

// diskBytes counts the bytes of a full table, without the log of recent changesets.
func diskBytes(ctx context.Context, r *bench.Run) error {
	e, err := openFilled(ctx, r, machinesTable(), workers)
	if err != nil {
		return err
	}
	if err := e.db.Close(); err != nil {
		return err
	}
	path := filepath.Join(e.dir, "ours.db")
	db, err := plainsqlite.Open(path, plainsqlite.Config{})
	if err != nil {
		return err
	}
	if err := errors.Join(db.Script("DELETE FROM _fb_log"), db.Close()); err != nil {
		return err
	}
	used, err := plainsqlite.UsedBytes(path)
	r.Count("on disk", used/tableRows, "B", bench.AtMost(290))
	return err
}

package enginebench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

func growth(ctx context.Context, r *bench.Run) error {
	if err := growRows(ctx, r); err != nil {
		return err
	}
	return errors.Join(growNodes(ctx, r, 3), growNodes(ctx, r, 30))
}

func largest(ctx context.Context, r *bench.Run) error { return growNodes(ctx, r, 256) }

// growRows compares updates of random rows in a large table with those in a small one.
func growRows(ctx context.Context, r *bench.Run) error {
	var sides [2]bench.Side
	for i, workers := range []int{250, 1} {
		dir, err := r.MemoryDir(2 * uint64(workers) * rowsEach * bytesPerRow)
		if err != nil {
			return err
		}
		o, err := openEngine(ctx, dir, r.Seed, machinesTable(), sqlite.Config{Durability: sqlite.OS})
		if err != nil {
			return err
		}
		defer o.db.Close() // its file is thrown away
		if err := o.fill(ctx, workers); err != nil {
			return err
		}
		sides[i] = workload{rows: 1, writers: 1}.apply(o, workers)
	}
	target := bench.AtMost(1.5)
	return r.Compare(ctx, bench.Pair{Name: "an update among 250,000 rows, beside 1,000", Subject: sides[0], Baseline: sides[1], CPU: &target})
}

// growNodes counts what a node receives for each update of a peer: the update, and its share of
// all other messages.
func growNodes(ctx context.Context, r *bench.Run, nodes int) error {
	const writes, every = 300, 20 * time.Millisecond
	s, err := newSimulated(ctx, r.Seed, nodes, 0)
	if err != nil {
		return err
	}
	clear(s.Traffic)
	for i := range writes {
		if err := errors.Join(s.write(i%nodes, s.row(s.make.pick(20))), s.pass(ctx, every)); err != nil {
			return err
		}
	}
	messages, bytes := 0, 0
	for _, t := range s.Traffic {
		messages, bytes = messages+t.Frames, bytes+t.Bytes
	}
	name, deliveries := fmt.Sprintf("%d nodes: ", nodes), float64(writes*(nodes-1))
	r.Count(name+"messages to a node for each update", float64(messages)/deliveries, "", bench.AtMost(1.05))
	r.Count(name+"their bytes", float64(bytes)/deliveries, "B", bench.AtMost(150))
	return nil
}

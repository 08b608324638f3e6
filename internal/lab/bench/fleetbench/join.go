package fleetbench

import (
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

const joinRows = 250_000

func join(ctx context.Context, r *bench.Run) error {
	f, err := openRegion(ctx, r, 3)
	if err != nil {
		return err
	}
	nodes := f.Plan().In("iad")
	if err := errors.Join(f.Start(ctx, nodes[:2]...), f.WaitReady(ctx, nodes[:2]...)); err != nil {
		return err
	}
	c := newCluster(nodes[:2]...)
	for first := 0; first < joinRows; first += 1000 {
		if err := await(ctx, "the table items", func() error { return c.insert(ctx, 0, first, 1000) }); err != nil {
			return err
		}
	}
	if err := c.equal(ctx); err != nil {
		return err
	}
	others := f.PIDs()
	if err := f.Start(ctx, nodes[2]); err != nil {
		return err
	}
	if err := newCluster(nodes...).equal(ctx); err != nil {
		return err
	}
	joined := slices.DeleteFunc(f.PIDs(), func(pid int) bool { return slices.Contains(others, pid) })
	used, err := bench.CPUTime(joined...)
	r.Count("CPU time of the new node until it has all rows", used.Seconds(), "s", bench.AtMost(2))
	return err
}

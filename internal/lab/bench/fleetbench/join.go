package fleetbench

import (
	"context"
	"errors"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	"github.com/firebreak-dev/firebreak/internal/lab/real"
)

const joinRows = 250_000

func join(ctx context.Context, r *bench.Run) (err error) {
	schema, err := schemaDir(r)
	if err != nil {
		return err
	}
	f, err := open(ctx, r, real.Config{Spec: lab.Spec{Regions: []fleet.Region{"iad"}, Workers: 3}, Schema: schema})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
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
	used, err := bench.CPUTime(slices.DeleteFunc(f.PIDs(), func(pid int) bool { return slices.Contains(others, pid) })...)
	r.Count("CPU time of the new node until it has all rows", used.Seconds(), "s", bench.AtMost(2))
	return err
}

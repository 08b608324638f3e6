package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// mergedPerApp is the number of machines that an app has in each region.
const mergedPerApp = 40

func mergedQueries(ctx context.Context, r *bench.Run) error {
	f, err := startMergedFleet(ctx, r, r.Scaled(2_000), 15*time.Second)
	if err != nil {
		return err
	}
	if err := f.measureQueries(ctx); err != nil {
		return err
	}
	if err := f.measurePanels(ctx); err != nil {
		return err
	}
	return f.measureRunaways(ctx, 30*time.Second)
}

// mergedFleet has three regions of one node, whose machines all have a health row, and an edge for
// all apps.
type mergedFleet struct {
	ceilingFleet
	idleMB float64 // resident memory of the router before the first query
}

func startMergedFleet(ctx context.Context, r *bench.Run, apps int, rest time.Duration) (_ *mergedFleet, err error) {
	spec := devfleet.Spec{Regions: []fleet.Region{"ams", "iad", "nrt"}, Workers: 1, Globals: 1, Routers: 1}
	size := ceilingSize{regions: len(spec.Regions), nodes: 1, machines: apps * mergedPerApp, apps: apps, rest: rest, newEdge: 10}
	f := &mergedFleet{ceilingFleet: ceilingFleet{run: r, size: size}}
	if f.processes, err = start(ctx, r, real.Config{Spec: spec}); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context) error{f.fill, f.fillHealth, f.loadEdges} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return f, errors.Join(pause(ctx, rest), f.recordIdleMemory())
}

func (f *mergedFleet) fillHealth(ctx context.Context) error {
	for i, n := range f.Plan().Of(devfleet.Region) {
		all := make([]*regionv1.Health, f.size.machines)
		for m := range all {
			all[m] = &regionv1.Health{Id: served("", int64(i*len(all)+m)).Id, Status: regionv1.HealthStatus_HEALTH_STATUS_PASSING}
		}
		for batch := range slices.Chunk(all, 500) {
			if _, err := f.Daemon(n).SetHealth(ctx, &regionv1.SetHealthRequest{Health: batch}); err != nil {
				return fmt.Errorf("set health at %v: %w", n, err)
			}
		}
	}
	return nil
}

// query returns the number of rows of an answer. If a region is missing, the error says why.
func (f *mergedFleet) query(ctx context.Context, req *routerv1.QueryRequest) (rows int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := f.Router(f.router()).Query(ctx, req)
	if err != nil {
		return 0, err
	}
	for {
		part, err := stream.Recv()
		if err != nil {
			return rows, err
		}
		rows += len(part.GetRows())
		end := part.GetEnd()
		if end.GetSatisfied() {
			return rows, nil
		}
		for _, c := range end.GetCoverage() {
			if c.GetDetail() != "" {
				return rows, errors.New(c.GetDetail())
			}
		}
		if end != nil {
			return rows, errors.New("a region is missing")
		}
	}
}

// measureQueries measures the median time of a dashboard's queries, one at a time.
func (f *mergedFleet) measureQueries(ctx context.Context) error {
	pids := []int{f.PID(f.router()), f.PID(f.Plan().Of(devfleet.Region)[0])}
	for _, q := range []struct {
		name, sql  string
		rows, runs int
		targetMs   float64
	}{
		{"GROUP BY app", "SELECT app, count(*) FROM fleet_current GROUP BY app", f.size.apps, 9, 1000},
		{"one app's rows", "SELECT * FROM fleet_current WHERE app = '" + appName(0) + "'", f.size.regions * mergedPerApp, 51, 20},
		{"join with fleet_health", `SELECT app, sum(status = 'passing') FROM fleet_current
			JOIN fleet_health USING (worker, id) GROUP BY app`, f.size.apps, 5, 5000}, // the default timeout
	} {
		var ms []float64
		run := func() error {
			begun := time.Now()
			rows, err := f.query(ctx, &routerv1.QueryRequest{Sql: q.sql, Merged: true, TimeoutMs: timeout.Milliseconds()})
			ms = append(ms, 1000*time.Since(begun).Seconds())
			if err == nil && rows != q.rows {
				err = fmt.Errorf("got %d rows, want %d", rows, q.rows)
			}
			return err
		}
		cpu, _, err := cpuDuring(pids, func() (err error) {
			for err == nil && len(ms) < q.runs {
				err = run()
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		f.run.Count(q.name+": p50", openloop.Quantile(ms, 0.5), "ms", bench.AtMost(q.targetMs))
		f.run.Note("%s: slowest %.0f ms; CPU for each: %.1f ms at the router, %.1f ms at a node",
			q.name, slices.Max(ms), 1000*cpu[0]/float64(q.runs), 1000*cpu[1]/float64(q.runs))
	}
	return nil
}

// measurePanels measures a refresh of five panels like those of our Grafana dashboard.
func (f *mergedFleet) measurePanels(ctx context.Context) error {
	const (
		sql = `SELECT app, count(status) FROM fleet_current
			LEFT JOIN (SELECT region, * FROM fleet_health WHERE status <> 'passing') USING (region, worker, id) GROUP BY app`
		limit = 20 * time.Second // the panels' timeout
	)
	begun := time.Now()
	var panels errgroup.Group
	for range 5 {
		panels.Go(func() error {
			_, err := f.query(ctx, &routerv1.QueryRequest{Sql: sql, Merged: true, TimeoutMs: limit.Milliseconds()})
			return err
		})
	}
	if err := panels.Wait(); err != nil {
		return fmt.Errorf("five panels at once: %w", err)
	}
	f.run.Count("five panels at once", time.Since(begun).Seconds(), "s", bench.AtMost(limit.Seconds()))
	return nil
}

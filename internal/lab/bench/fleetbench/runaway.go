package fleetbench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// runaway is a query that asks for too much.
type runaway struct {
	name, sql, reduce string
	merged            bool
	unread            bool // its client reads nothing
}

const (
	everyMachine = "SELECT * FROM fleet_current"
	crossJoin    = "SELECT * FROM fleet_current a, fleet_current b ORDER BY a.addresses, b.addresses"
)

var runaways = []runaway{
	{name: "sorted cross join, merged", sql: crossJoin, merged: true},
	{name: "sorted cross join, per region", sql: crossJoin},
	{name: "counted cross join, per region", sql: "SELECT count(*) FROM fleet_current a JOIN fleet_current b ON a.addresses < b.addresses"},
	{name: "sorted self-join in reduce", sql: everyMachine + " LIMIT 5000", reduce: "SELECT * FROM rows a JOIN rows b USING (state) ORDER BY a.id, b.id"},
	{name: "endless JSON array", merged: true,
		sql: "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT json_group_array(printf('%200d', i)) FROM n"},
	{name: "all rows, per region", sql: everyMachine},
	{name: "all rows, merged", sql: everyMachine, merged: true},
	{name: "all rows, unread", sql: everyMachine, unread: true},
}

func (q runaway) request() *routerv1.QueryRequest {
	return &routerv1.QueryRequest{Sql: q.sql, Reduce: q.reduce, Merged: q.merged, TimeoutMs: timeout.Milliseconds()}
}

// repeat sends a query again and again until ctx ends, and counts each outcome.
func (f *mergedFleet) repeat(ctx context.Context, q runaway) map[string]int {
	if q.unread {
		if _, err := f.Router(f.router()).Query(ctx, q.request()); err != nil {
			return map[string]int{err.Error(): 1}
		}
		return map[string]int{"sent": 1}
	}
	outcomes := map[string]int{}
	for {
		_, err := f.query(ctx, q.request())
		switch {
		case pause(ctx, 100*time.Millisecond) != nil:
			return outcomes
		case err != nil:
			outcomes[err.Error()]++
		default:
			outcomes["answered"]++
		}
	}
}

// measureRunaways measures the router's memory, and the time of changes in each region, while all
// runaway queries repeat.
func (f *mergedFleet) measureRunaways(ctx context.Context, duration time.Duration) error {
	idle, err := f.changeFor(ctx, duration/5) // the first change also makes its app known
	if err != nil {
		return err
	}
	f.run.Note("without queries, the median change took %.3f s", openloop.Quantile(idle, 0.5))
	running, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	outcomes := make([]map[string]int, len(runaways))
	for i, q := range runaways {
		wg.Go(func() { outcomes[i] = f.repeat(running, q) })
	}
	seconds, err := f.changeFor(ctx, duration)
	stop()
	wg.Wait()
	peak, unknown := f.routerPeakMB()
	if err := errors.Join(err, unknown); err != nil {
		return err
	}
	f.run.Count("runaway queries: growth of the router's peak memory", peak-f.idleMB, "MB", bench.AtMost(150))
	f.run.Count("runaway queries: slowest change to the edge", slices.Max(seconds), "s", bench.AtMost(1))
	f.run.Note("the router had %.0f MB before any query; the median of %d changes took %.3f s", f.idleMB, len(seconds), openloop.Quantile(seconds, 0.5))
	for i, q := range runaways {
		for outcome, n := range outcomes[i] {
			f.run.Note("%s: %d × %s", q.name, n, outcome)
		}
	}
	return nil
}

// changeFor changes a machine in each region, and repeats that for some time. It returns the seconds
// that each change took to the edge.
func (f *mergedFleet) changeFor(ctx context.Context, duration time.Duration) (seconds []float64, _ error) {
	for begun := time.Now(); len(seconds) == 0 || time.Since(begun) < duration; {
		for _, n := range f.Plan().Of(devfleet.Region) {
			took, err := f.nextChange(ctx, n)
			if err := errors.Join(err, pause(ctx, duration/100)); err != nil {
				return nil, err
			}
			seconds = append(seconds, took)
		}
	}
	return seconds, nil
}

// recordIdleMemory resets the router's peak memory to its current memory, and records that. See
// clear_refs in proc(5).
func (f *mergedFleet) recordIdleMemory() (err error) {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", f.PID(f.router())), []byte("5"), 0); err != nil {
		return err
	}
	f.idleMB, err = f.routerPeakMB()
	return err
}

// routerPeakMB returns the highest resident memory of the router.
func (f *mergedFleet) routerPeakMB() (float64, error) {
	u, err := usageOf(f.PID(f.router()))
	return float64(u.peakBytes) / 1e6, err
}

//go:build integration

package fleetbench

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/lab/bench"
)

func TestRunawayQueriesAreRefusedWithAdviceWhileTheFleetWorks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	run := func(ctx context.Context, r *bench.Run) error {
		f, err := startMergedFleet(ctx, r, 2, 0)
		if err != nil {
			return err
		}
		if err := await(ctx, "ordinary queries", func() error { return f.measureQueries(ctx) }); err != nil {
			return err
		}
		if err := f.refuseBesideWork(ctx); err != nil {
			return err
		}
		return f.measureRunaways(ctx, 0) // only that the bench runs
	}
	cfg := bench.Config{Memory: t.TempDir(), Disk: t.TempDir(), Say: t.Logf}
	if _, err := (bench.Bench{Run: run}).Measure(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
}

// refuseBesideWork changes machines and reads at each node until all runaway queries were refused.
// Their rows are wide, so they reach a limit with little work.
func (f *mergedFleet) refuseBesideWork(ctx context.Context) error {
	const sorted = "SELECT a.id || hex(zeroblob(20000)) FROM %[1]s a, %[1]s b %[2]s ORDER BY 1"
	g, running := errgroup.WithContext(ctx)
	for _, query := range []func(where string) runaway{
		func(where string) runaway { return runaway{sql: fmt.Sprintf(sorted, "fleet_current", where)} },
		func(where string) runaway {
			return runaway{sql: fmt.Sprintf(sorted, "fleet_current", where), merged: true}
		},
		func(where string) runaway {
			return runaway{sql: everyMachine, reduce: fmt.Sprintf(sorted, "rows", where)}
		},
	} {
		g.Go(func() error {
			return await(running, "a refusal whose advice works", func() error { // a stalled machine may hit other limits
				if _, err := f.query(running, query("").request()); !strings.Contains(fmt.Sprint(err), "add a WHERE") {
					return fmt.Errorf("%+v: got %v", query(""), err)
				}
				_, err := f.query(running, query("WHERE a.id = b.id").request())
				return err
			})
		})
	}
	refused := make(chan error, 1)
	go func() { refused <- g.Wait() }()
	for done := false; !done; done = len(refused) > 0 {
		if _, err := f.changeFor(ctx, 0); err != nil {
			return err
		}
		if err := askDirectly(ctx, f.processes, f.Plan().Of(devfleet.Region)); err != nil {
			return fmt.Errorf("local read: %w", err)
		}
	}
	return <-refused
}

// Package benchload offers load to a running fleet at a fixed rate, for `firebreak bench`. Latencies
// count from when each operation was due. A run with failures reports the errors, and no rate.
package benchload

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
)

// Kind is a kind of load.
type Kind string

// The kinds.
const (
	Publish Kind = "publish" // writes machines on region nodes in turn
	Query   Kind = "query"   // runs a SELECT through routers in turn
	Lookup  Kind = "lookup"  // asks routers in turn where an app runs
	Watch   Kind = "watch"   // writes machines, and waits until a watch through a router shows each
)

// Config of a load. All fields are required, unless they say otherwise.
type Config struct {
	Kind     Kind
	Target   Target
	Rate     float64        // operations per second
	Duration time.Duration  // for which they are offered
	Workers  int            // operations at once; more wait, and are late
	Timeout  time.Duration  // of one operation
	App      string         // that is written, or asked for
	SQL      string         // of Query only
	Progress func(Progress) // called every second; may be nil
}

// operations runs the operations of one kind of load.
type operations interface {
	// do is a openloop.Operation.
	do(ctx context.Context, i uint64, due time.Time) error
	// close removes what the operations have written.
	close(ctx context.Context) error
}

var openers = map[Kind]func(context.Context, Config) (operations, error){
	Publish: openPublish, Query: openQuery, Lookup: openLookup, Watch: openWatch,
}

// cleanupTime bounds close, also after Ctrl-C.
const cleanupTime = 10 * time.Second

// Run offers the load until its duration is over or ctx ends, and then withdraws what it has
// written. It returns an error if the load cannot begin. Operations that fail are in the report.
func Run(ctx context.Context, cfg Config) (Report, error) {
	ops, err := openers[cfg.Kind](ctx, cfg)
	if err != nil {
		return Report{}, err
	}
	faults, counted := faults{}, &tally{}
	showing, hide := context.WithCancel(ctx)
	var shown sync.WaitGroup
	if cfg.Progress != nil {
		shown.Go(func() { counted.run(showing, cfg.Progress) })
	}
	r, err := openloop.Run(ctx, openloop.Config{
		Rate: cfg.Rate, Duration: cfg.Duration, Workers: cfg.Workers,
		Each: func(latency time.Duration, err error) {
			faults.add(err)
			counted.add(latency, err)
		},
	}, func(ctx context.Context, i uint64, due time.Time) error {
		ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
		defer cancel()
		return ops.do(ctx, i, due)
	})
	hide()
	shown.Wait()
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTime)
	defer cancel()
	if undo := ops.close(cleanup); undo != nil {
		faults.add(fmt.Errorf("remove the benchmark's data: %w", undo))
	}
	if err != nil {
		return Report{}, exit.With(exit.Usage, err)
	}
	return newReport(cfg, r, faults), nil
}

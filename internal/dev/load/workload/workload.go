// Package workload changes the machines of a fleet: as a seeded model invents it, or as a trace
// records it. A Sink carries out the changes.
package workload

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
)

// Sink changes machines on a worker, which has this number in [devfleet.Plan.Places]. It waits while
// the worker cannot take more changes.
type Sink interface {
	Offer(ctx context.Context, worker int, changes ...devfleet.Change) error
}

// Invent carries out this number of a model's changes per second, until ctx ends or is about
// to. A sink that is slow makes it slower.
func Invent(ctx context.Context, m *Model, perSecond float64, sink Sink) error {
	limit := devfleet.Rate(time.Now(), perSecond)
	for limit.Wait(ctx) == nil {
		worker, c := m.Next()
		if err := sink.Offer(ctx, worker, c); err != nil {
			return stopped(ctx, err)
		}
	}
	return nil
}

func stopped(ctx context.Context, err error) error {
	if errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

package proof

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// These apps run only in the region that the faults hit. While that is cut off, farApp gets a
// second machine, and lateApp its first.
const (
	farApp  = "far"
	lateApp = "late"
)

// Complete shows that no answer is called complete while it lacks a region.
func Complete(ctx context.Context, cfg Config) (Table, error) {
	table := Table{{"fault", "answers", "marked complete", "wrongly"}}
	err := withMachines(ctx, cfg, twoRegions, func(s *stage) error {
		nodes, router := s.Plan().In(far), s.Plan().Of(devfleet.Router)[0]
		edge, stop, err := s.edge(ctx, "", farApp)
		if err != nil {
			return err
		}
		defer stop()
		if err := s.publish(ctx, nodes[2], 0, farApp); err != nil {
			return err
		}
		defer s.keepWriting(ctx, 100*time.Millisecond, s.Plan().In(near)[2], nodes[2])()
		for _, f := range []struct {
			name string
			do   func() error
		}{
			{"a region is killed", func() error { return s.Kill(ctx, nodes...) }},
			{"a region is cut off and keeps writing", func() error {
				s.cutOff(nodes...)
				return s.publish(ctx, nodes[2], 1, farApp, lateApp)
			}},
			{"a gateway returns with an empty disk, and its region stays down", func() error {
				return errors.Join(s.Kill(ctx, nodes...), s.Wipe(nodes[0]), s.Start(ctx, nodes[0]))
			}},
			{"the global nodes are killed, and the router loses its files", func() error {
				return errors.Join(s.Kill(ctx, s.Plan().Of(devfleet.Global)...), s.Kill(ctx, router), s.Wipe(router), s.Start(ctx, router))
			}},
		} {
			cfg.Say(f.name)
			t, err := s.askThrough(ctx, s.questions(edge), f.do)
			if err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
			table = append(table, []string{f.name, strconv.Itoa(t.answers), strconv.Itoa(t.complete), strconv.Itoa(t.falsely)})
			if t.falsely > 0 {
				return fmt.Errorf("%s: %d answers were wrongly marked complete; the first was %v", f.name, t.falsely, t.firstFalse)
			}
		}
		return nil
	})
	return table, err
}

// tally counts answers. A refusal counts as an answer that is not complete.
type tally struct {
	answers, complete, falsely int
	firstFalse                 *answer // nil if falsely is zero
}

// askThrough repeats the questions from before a fault until all is well again. The fault lasts
// until an answer is not complete, and then for Config.Hold. A complete answer must have every
// write from before the fault, and every write that is older than 15 seconds.
func (s *stage) askThrough(ctx context.Context, questions []question, fault func() error) (tally, error) {
	err := errors.Join(s.fill(ctx, s.Plan().In(far)[1]), s.audit.Spread(ctx, s.Plan().In(near)...))
	if err := errors.Join(err, awaitComplete(ctx, questions)); err != nil {
		return tally{}, err
	}
	var answers, complete, falsely, partial atomic.Int64
	var firstFalse atomic.Pointer[answer]
	var stops []func()
	began := time.Now()
	for _, ask := range questions {
		stops = append(stops, background(ctx, func(asking context.Context) {
			for backoff.Wait(asking, 100*time.Millisecond) == nil {
				answers.Add(1)
				a := ask(ctx, min(time.Since(began)+settledFor, coverage.MaxAge))
				if !a.complete {
					partial.Add(1)
					continue
				}
				complete.Add(1)
				if a.lacks {
					firstFalse.CompareAndSwap(nil, &a)
					falsely.Add(1)
				}
			}
		}))
	}
	err = errors.Join(fault(), await(ctx, patience, func(context.Context) error {
		if partial.Load()+falsely.Load() == 0 {
			return errors.New("all answers stay complete, so the fault had no effect")
		}
		return nil
	}), backoff.Wait(ctx, s.cfg.Hold), s.heal(ctx), awaitComplete(ctx, questions))
	for _, stop := range stops {
		stop()
	}
	return tally{int(answers.Load()), int(complete.Load()), int(falsely.Load()), firstFalse.Load()}, err
}

// settledFor is how long before a fault a write must have been acknowledged to count as a write
// from before it. A later one may still be on its way to the gateways.
const settledFor = time.Second

// awaitComplete waits until each question has an answer that is complete and lacks nothing.
func awaitComplete(ctx context.Context, questions []question) error {
	return await(ctx, patience, func(ctx context.Context) error {
		for _, ask := range questions {
			if a := ask(ctx, settledFor); !a.complete || a.lacks {
				return fmt.Errorf("the answers do not become complete: %v", a)
			}
		}
		return nil
	})
}

package corrosion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
)

// schemaEvery is the longest pause between two reads of the schemas. Each read also
// renews the lease.
const schemaEvery = 5 * time.Second

// follower runs a mirror for each table, and keeps that set in line with the schemas.
type follower struct {
	cfg      Config
	lease    lease
	running  map[string]func() // stops a mirror and waits for it; by the identity of its pair
	reported []Event           // the events about the last layout
}

// begin reads and checks the layout, and takes the lease.
func (f *follower) begin(ctx context.Context) (layout, error) {
	l, err := readLayout(ctx, f.cfg, !f.cfg.Back)
	if err == nil {
		err = l.check(ctx, f.cfg)
	}
	if err == nil {
		err = f.lease.renew(ctx, l.pairs)
	}
	if err == nil && f.cfg.Back {
		err = checkFiltersBack(ctx, f.cfg.Node, l.pairs)
	} else if err == nil {
		err = recordFilters(ctx, f.cfg.Node, l.pairs)
	}
	if err == nil {
		f.reportNew(l.events())
	}
	return l, err
}

func (l layout) events() []Event {
	out := slices.Clone(l.notes)
	for _, p := range l.problems {
		out = append(out, Event{Kind: "problem", Table: p.Table, Text: p.Text})
	}
	return out
}

// reportNew reports the events that the previous call did not have.
func (f *follower) reportNew(events []Event) {
	for _, e := range events {
		if !slices.Contains(f.reported, e) {
			f.cfg.Report(e)
		}
	}
	f.reported = events
}

// Run follows until ctx ends, and then returns nil. Both sides must answer at the
// start. Later it waits for them, and only a follower in the opposite direction ends it.
func Run(ctx context.Context, cfg Config) error {
	f := &follower{cfg: cfg.withDefaults(), lease: newLease(cfg), running: map[string]func(){}}
	defer f.lease.release(ctx)
	defer f.reconcile(ctx, nil)
	l, err := f.begin(ctx)
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	f.reconcile(ctx, l.pairs)
	for backoff.Wait(ctx, min(f.cfg.Every, schemaEvery)) == nil {
		next, err := readLayout(ctx, f.cfg, !f.cfg.Back)
		if err == nil {
			l = next
		}
		leaseErr := f.lease.renew(ctx, l.pairs) // also while Corrosion is down
		if errors.Is(leaseErr, errOpposite) {
			return leaseErr
		}
		err = errors.Join(err, leaseErr)
		if err == nil {
			f.reportNew(l.events())
			f.reconcile(ctx, l.pairs)
		} else if ctx.Err() == nil && !slices.ContainsFunc(f.reported, func(e Event) bool { return e.Kind == "retry" }) {
			f.reportNew(append(l.events(), Event{Kind: "retry", Text: "trying again: " + err.Error()}))
		}
	}
	return nil
}

// reconcile stops and starts mirrors, so that exactly the given pairs have one.
func (f *follower) reconcile(ctx context.Context, pairs []pair) {
	wanted := map[string]pair{}
	for _, p := range pairs {
		wanted[p.identity()] = p
	}
	for id, stop := range f.running {
		if _, ok := wanted[id]; !ok {
			stop()
			delete(f.running, id)
		}
	}
	for id, p := range wanted {
		if f.running[id] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		m, done := newMirror(f.cfg, p), make(chan struct{})
		go func() {
			defer close(done)
			m.run(ctx)
		}()
		f.running[id] = func() { cancel(); <-done }
	}
}

// Once sweeps each table once. It returns an error if it had to leave a difference.
func Once(ctx context.Context, cfg Config) error {
	f := &follower{cfg: cfg.withDefaults(), lease: newLease(cfg)}
	defer f.lease.release(ctx)
	l, err := f.begin(ctx)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer end(nil)
	keeping.Go(func() { f.lease.keepAlive(ctx, l.pairs, end) })
	refused, spared := 0, 0
	for _, p := range l.pairs {
		m := newMirror(f.cfg, p)
		m.allowShrink = cfg.AllowShrink
		if _, err := m.sweep(ctx); err != nil {
			return fmt.Errorf("table %s: %w", p.name.Agent, cmp.Or(context.Cause(ctx), err))
		}
		refused, spared = refused+len(m.refused), spared+m.spared
	}
	if refused+spared+len(l.problems) > 0 {
		return fmt.Errorf("the sides still differ: rows refused %d, rows not deleted %d, problems with the schema %d",
			refused, spared, len(l.problems))
	}
	return nil
}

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

// schemaEvery is the longest pause between two looks at the schemas. Each look also
// renews the lease.
const schemaEvery = 5 * time.Second

// follower runs a mirror for each table, and adapts them to the schemas.
type follower struct {
	cfg     Config
	lease   lease
	running map[string]func() // stops a mirror and waits for it; by the identity of its pair
	said    []Event           // about the last layout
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
		err = checkWhole(ctx, f.cfg.Node, l.pairs)
	} else if err == nil {
		err = recordFilters(ctx, f.cfg.Node, l.pairs)
	}
	if err == nil {
		f.tell(l.events())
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

// tell reports the events that were not among the last ones.
func (f *follower) tell(events []Event) {
	for _, e := range events {
		if !slices.Contains(f.said, e) {
			f.cfg.Report(e)
		}
	}
	f.said = events
}

// Run follows until ctx ends, and then returns nil. Both sides must answer at the
// start. Later it waits for them, and only a follower in the opposite direction ends it.
func Run(ctx context.Context, cfg Config) error {
	f := &follower{cfg: cfg.withDefaults(), lease: newLease(cfg), running: map[string]func(){}}
	defer f.lease.release(ctx)
	defer f.adapt(ctx, nil)
	l, err := f.begin(ctx)
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	f.adapt(ctx, l.pairs)
	for backoff.Wait(ctx, min(f.cfg.Every, schemaEvery)) == nil {
		next, err := readLayout(ctx, f.cfg, !f.cfg.Back)
		if err == nil {
			l = next
		}
		leaseErr := f.lease.renew(ctx, l.pairs) // also while Corrosion is down
		if errors.Is(leaseErr, errOpposite) {
			return leaseErr
		}
		if err = errors.Join(err, leaseErr); err == nil {
			f.tell(l.events())
			f.adapt(ctx, l.pairs)
		} else if ctx.Err() == nil && !slices.ContainsFunc(f.said, func(e Event) bool { return e.Kind == "retry" }) {
			f.tell(append(l.events(), Event{Kind: "retry", Text: "trying again: " + err.Error()}))
		}
	}
	return nil
}

// adapt stops and starts mirrors, so that exactly the given pairs have one.
func (f *follower) adapt(ctx context.Context, pairs []pair) {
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
	keeping.Go(func() { f.lease.keep(ctx, l.pairs, end) })
	refused, held := 0, 0
	for _, p := range l.pairs {
		m := newMirror(f.cfg, p)
		m.allowShrink = cfg.AllowShrink
		if _, err := m.sweep(ctx); err != nil {
			return fmt.Errorf("table %s: %w", p.name.Agent, cmp.Or(context.Cause(ctx), err))
		}
		refused, held = refused+len(m.refused), held+m.held
	}
	if refused+held+len(l.problems) > 0 {
		return fmt.Errorf("the sides still differ: rows refused %d, rows not deleted %d, problems with the schema %d", refused, held, len(l.problems))
	}
	return nil
}

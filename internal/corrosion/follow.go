package corrosion

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// schemaEvery is the longest pause between two reads of the schemas.
const schemaEvery = 5 * time.Second

// follower runs a mirror for each table, and keeps that set in line with the schemas.
type follower struct {
	cfg      Config
	running  map[string]func() // stops a mirror and waits for it; by the identity of its pair
	reported []Event           // the events about the last layout
}

// begin reads and checks the layout. If lasting is set, it records the filters.
func (f *follower) begin(ctx context.Context, lasting bool) (layout, error) {
	l, err := readLayout(ctx, f.cfg, copying)
	if err == nil {
		err = l.check(ctx, f.cfg)
	}
	if err == nil {
		err = f.createTables(ctx, l.pairs)
	}
	if err == nil && f.cfg.Back {
		err = checkFiltersBack(ctx, f.cfg.Node, l.pairs)
	}
	if err == nil && lasting {
		err = recordFilters(ctx, f.cfg.Node, l.pairs, "REPLACE")
	}
	if err == nil {
		f.reportNew(l.events())
	}
	return l, nodeError(err)
}

// createTables gives the pairs their agreements, and creates the local tables that the node lacks.
func (f *follower) createTables(ctx context.Context, pairs []pair) error {
	for i, p := range pairs {
		if p.agreed != nil {
			continue
		}
		pairs[i].agreed = newAgreements(f.cfg.Node, p.name.Node)
		statements := []statement{sqlOf(createFollowed), sqlOf(createVersions), pairs[i].agreed.create()}
		if _, err := f.cfg.Node.transact(ctx, statements, true); err != nil {
			return nodeError(err)
		}
	}
	return nil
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
// start. Later it waits for them.
func Run(ctx context.Context, cfg Config) error {
	f := &follower{cfg: cfg.withDefaults(), running: map[string]func(){}}
	defer f.reconcile(ctx, nil)
	l, err := f.begin(ctx, true)
	if ctx.Err() != nil {
		return nil
	} else if err != nil {
		return err
	}
	f.reconcile(ctx, l.pairs)
	for backoff.Wait(ctx, min(f.cfg.Every, schemaEvery)) == nil {
		next, err := readLayout(ctx, f.cfg, copying)
		if err == nil {
			l, err = next, f.createTables(ctx, next.pairs)
		}
		if err == nil { // for a new table, and after a reseed, which empties local tables
			err = recordFilters(ctx, f.cfg.Node, l.pairs, "IGNORE")
		}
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

// Once sweeps each table once. It returns an error if it had to leave a difference. A table that
// fails does not stop the others, unless a side does not answer.
func Once(ctx context.Context, cfg Config) error {
	f := &follower{cfg: cfg.withDefaults()}
	l, err := f.begin(ctx, !cfg.Back && !cfg.Overwrite)
	if err != nil {
		return err
	}
	var errs []error
	refused, held := 0, 0
	for _, p := range l.pairs {
		m := newMirror(f.cfg, p)
		if err := m.sweepOnce(ctx, cfg); err != nil {
			errs = append(errs, fmt.Errorf("table %s: %w", p.name.Agent, err))
			if ctx.Err() != nil || exit.Code(err) == exit.Unanswered {
				break
			}
		}
		refused, held = refused+len(m.refused), held+m.held()
	}
	if refused+held+len(l.problems) > 0 {
		errs = append(errs, fmt.Errorf("the two systems still differ: %d rows were refused, %d conflicting rows were not overwritten, and the schema has %d problems",
			refused, held, len(l.problems)))
	}
	return errors.Join(errs...)
}

func (m *mirror) sweepOnce(ctx context.Context, cfg Config) error {
	m.allowShrink, m.overwrite = cfg.AllowShrink, cfg.Overwrite
	if cfg.AllowShrink {
		if err := m.acceptAgent(ctx); err != nil {
			return err
		}
	}
	_, err := m.sweep(ctx)
	return err
}

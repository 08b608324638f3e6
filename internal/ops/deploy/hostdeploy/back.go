package hostdeploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
)

// backWithin limits each wait for edges while going back, since the cause may be an edge that does not answer.
const backWithin = 10 * time.Second

// goBack gives the traffic back to the old containers, and removes the new ones. It returns the cause, and what is left.
func (r *replacement) goBack(ctx context.Context, cause error) error {
	r.say("going back: %v", cause)
	failed := func(err error) error {
		return fmt.Errorf("%s is not deployed: %w\nIt could not go back: %w", r.note.Service, cause, err)
	}
	timeout := min(r.Timeout, backWithin)
	if r.draining {
		if err := r.restore(ctx, r.old, timeout); err != nil {
			return failed(unfinished(err))
		}
	}
	all, err := r.project.Containers(ctx, r.note.Service)
	if err != nil {
		return failed(unfinished(err))
	}
	_, added := all.Among(r.note.Old)
	if err := r.withdraw(ctx, added, timeout, settle); err != nil { // they must go even so
		r.say("warning: %v", err)
	}
	r.drainEnds = time.Time{}
	if _, isFaulty := errors.AsType[faulty](cause); !isFaulty {
		r.awaitConnections(ctx, added)
	}
	for _, c := range added {
		if c.State.Status != "created" {
			r.showLog(ctx, r.note.Service, c)
		}
	}
	if err := r.end(ctx, added); err != nil {
		return failed(err)
	}
	all, err = r.project.Containers(ctx, r.note.Service)
	switch running, _ := all.Running(); {
	case err != nil:
		r.say("warning: cannot check the old containers: %v", err)
	case len(running) < len(r.old):
		return fmt.Errorf("%s is not deployed: %w\nOnly %d of its %d old containers still run: see 'docker compose ps --all'",
			r.note.Service, cause, len(running), len(r.old))
	case len(running) > 0:
		r.say("the old containers stay: %v", running)
	}
	return fmt.Errorf("%s is not deployed: %w", r.note.Service, cause)
}

// restore gives containers their full traffic, and waits until the healthy ones have it.
func (r *replacement) restore(ctx context.Context, cs compose.Containers, timeout time.Duration) error {
	states, err := r.node.machines(ctx)
	if err != nil {
		return err
	}
	var healthy []string
	for _, name := range cs.Names() {
		if slices.Contains(r.note.Drained, name) {
			continue
		}
		if err := r.node.setDrained(ctx, name, false); err != nil {
			return err
		}
		if states[name].healthy {
			healthy = append(healthy, name)
		}
	}
	_, err = r.wait(ctx, edgewait.Served, healthy, timeout)
	return err
}

// endKilledRuns finishes or undoes the replacements that have left a note.
func (d *deployer) endKilledRuns(ctx context.Context) error {
	notes, err := d.project.Notes(ctx)
	for _, n := range notes {
		r := &replacement{deployer: d, note: n, preStop: d.project.Services[n.Service].PreStop}
		if d.Check {
			r.say("an earlier deploy has not ended: the next one will finish or undo it")
		} else if err := r.endKilled(ctx); err != nil {
			return fmt.Errorf("end an earlier deploy of %s: %w", n.Service, err)
		}
	}
	return err
}

// endKilled leaves the side that the note says, unless the other is in a better state, as it may be after a reboot.
func (r *replacement) endKilled(ctx context.Context) error {
	all, err := r.project.Containers(ctx, r.note.Service)
	if err != nil {
		return err
	}
	states, err := r.node.machines(ctx)
	if err != nil {
		return err
	}
	r.old, r.new = all.Among(r.note.Old)
	oldState := fitness(r.old, states)
	newState := fitness(r.new, states)
	winners, losers := r.old, r.new
	finishes := r.note.Stage == compose.Committed
	if newState != oldState {
		finishes = newState > oldState
	}
	if finishes {
		r.say("finishing an earlier deploy")
		winners, losers = r.new, r.old
		if len(r.new) > 0 && r.new[0].HasPort() {
			if err := r.share(ctx, noLimit); err != nil {
				return err
			}
		}
		r.markChanged()
	} else {
		r.say("undoing an earlier deploy")
	}
	if err := r.restore(ctx, winners, r.Timeout); err != nil {
		return err
	}
	if err := r.withdraw(ctx, losers, r.Timeout, r.Pause); err != nil {
		return err
	}
	r.awaitConnections(ctx, losers)
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return r.end(context.WithoutCancel(ctx), losers)
}

// fitness is 2 if one of the containers can take traffic, 1 if one runs at least, and otherwise 0.
func fitness(cs compose.Containers, states map[string]machineState) (best int) {
	for _, c := range cs {
		switch {
		case c.State.Status == "running" && (states[c.Name].healthy || !c.HasPort()):
			return 2
		case c.State.Running:
			best = 1
		}
	}
	return best
}

package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/poison"
)

// Edges are the proxies of a fleet. Their program hangs at a machine of [poison.HangApp], and
// crashes at one of [poison.CrashApp].
type Edges interface {
	Names() []string                                // as in their certificates
	Lost() []string                                 // those that hang or have crashed
	Await(ctx context.Context, app fleet.App) error // until each has the app from a router, or is lost
	Restart(ctx context.Context, name string) error
}

// Routers show their holds, and obey an operator.
type Routers interface {
	Holds(ctx context.Context) ([]Hold, error) // of all routers that run
	Deny(ctx context.Context, h Hold) error    // as firebreak canary deny does
}

// Hold is a router's decision to keep a worker's changes from its proxies.
type Hold struct {
	Router  Node
	Worker  Place
	Fell    []string // the two proxies that fell with its row
	Proxies []string // all proxies of the router
	Alarms  []string // all that the router says about its holds
}

var errNoEdges = errors.New("poison-edge: this fleet has no edges")

// edgesWithin bounds the wait for the effect of a poisoned row on edges, and for its end.
const edgesWithin = time.Minute

// poisonEdge publishes a machine at which every edge fails. It waits until each edge is lost, or
// is behind a router that holds the machine's worker.
func (f *Faults) poisonEdge(ctx context.Context, c Command, writer Node, say func(string)) error {
	app := poison.HangApp
	if c.Crash {
		app = poison.CrashApp
	}
	connecting, cancel := context.WithTimeout(ctx, edgesWithin)
	defer cancel()
	if err := f.cfg.Edges.Await(connecting, app); err != nil { // a router without proxies has no canary
		return fmt.Errorf("poison-edge: %w", err)
	}
	f.poisoned++
	bad := written{f.workers([]Node{writer})[0], []fleet.MachineID{fleet.MachineID(fmt.Sprintf("poison-edge-%d", f.poisoned))}}
	f.written = append(f.written, bad)
	if err := f.cfg.World.Offer(ctx, bad.worker, Change{ID: bad.ids[0], App: app}); err != nil {
		return err
	}
	edges := f.cfg.Edges
	var holds []Hold
	err := f.awaitEdges(ctx, func() (err error) {
		if holds, err = f.holds(ctx); err != nil {
			return err
		}
		holds = slices.DeleteFunc(holds, func(h Hold) bool { return h.Worker != writer.Place() })
		lost := edges.Lost()
		for _, name := range edges.Names() {
			spared := func(h Hold) bool { return slices.Contains(h.Proxies, name) && !slices.Contains(h.Fell, name) }
			if !slices.Contains(lost, name) && !slices.ContainsFunc(holds, spared) {
				return fmt.Errorf("the row has not reached %s, and no router holds it", name)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("poison-edge: %w", err)
	}
	lost := edges.Lost()
	say(fmt.Sprintf("edges lost: %d of %d (%s)", len(lost), len(edges.Names()), some(lost)))
	for _, h := range holds {
		for _, alarm := range h.Alarms {
			say(fmt.Sprintf("alarm of %v: %s", h.Router, alarm))
		}
	}
	return nil
}

func (f *Faults) holds(ctx context.Context) ([]Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return f.cfg.Routers.Holds(ctx)
}

// some lists the first names.
func some(names []string) string {
	const most = 4
	if len(names) > most {
		return strings.Join(names[:most], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}

// countLostEdges notes in the active faults how many edges are lost. No edge comes back before a
// heal, so these are all that were lost.
func (f *Faults) countLostEdges() {
	if f.cfg.Edges == nil {
		return
	}
	lost := len(f.cfg.Edges.Lost())
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, one := range f.faults {
		if one.healed.IsZero() && one.Command.Kind == PoisonEdge {
			one.edgesLost = lost
		}
	}
}

// restartEdges restarts lost edges until all run and no router holds anything. The bad machines
// are withdrawn by now, but an edge falls again if its router does not know that yet.
func (f *Faults) restartEdges(ctx context.Context, say func(string)) error {
	edges := f.cfg.Edges
	if edges == nil || len(edges.Lost()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, edgesWithin) // a restart waits for a router
	defer cancel()
	restarted := map[string]bool{}
	err := f.awaitEdges(ctx, func() error {
		holds, err := f.holds(ctx) // first: a row can still reach an edge while it is held
		if err != nil {
			return err
		}
		lost := edges.Lost()
		for _, name := range lost {
			if err := edges.Restart(ctx, name); err != nil {
				return err
			}
			restarted[name] = true
		}
		if len(lost) > 0 {
			return fmt.Errorf("edges fall again and again: %s", some(lost))
		}
		var errs []error
		for _, h := range holds {
			errs = append(errs, fmt.Errorf("%v still holds %v", h.Router, h.Worker), f.denyAbandoned(ctx, h, say))
		}
		return errors.Join(errs...)
	})
	if err != nil {
		return fmt.Errorf("restart the lost edges: %w", err)
	}
	say(fmt.Sprintf("the bad rows are withdrawn, %d edges were started again, and no router holds anything", len(restarted)))
	return nil
}

// denyAbandoned ends a hold as an operator does, if both of its proxies have come back at other
// routers. The hold would wait for them for ever.
func (f *Faults) denyAbandoned(ctx context.Context, h Hold, say func(string)) error {
	if slices.ContainsFunc(h.Fell, func(name string) bool { return slices.Contains(h.Proxies, name) }) {
		return nil
	}
	if err := f.cfg.Routers.Deny(ctx, h); err != nil {
		return err
	}
	say(fmt.Sprintf("%s came back at another router than %v, so its hold needed: firebreak canary deny %v", strings.Join(h.Fell, " and "), h.Router, h.Worker))
	return nil
}

// awaitEdges calls done until it returns nil.
func (f *Faults) awaitEdges(ctx context.Context, done func() error) error {
	w := f.cfg.World
	for until := w.Now().Add(edgesWithin); ; {
		err := done()
		if err == nil {
			return nil
		}
		if stop := w.Wait(ctx, poisonPoll); stop != nil || w.Now().After(until) {
			return errors.Join(err, stop)
		}
	}
}

package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Edges are the proxies of a fleet. Their program hangs at a machine of [poison.HangApp], and
// crashes at one of [poison.CrashApp].
type Edges interface {
	Names() []string                                // as in their certificates
	Lost() []string                                 // those that hang or have crashed
	Await(ctx context.Context, app fleet.App) error // until each has the app from a router, or is lost
	Restart(ctx context.Context, name string) error
}

// Routers show which rows they keep in their regions.
type Routers interface {
	Holds(ctx context.Context) ([]Hold, error) // of all routers that run
}

// Hold is a row that no proxy has survived, so that a router keeps it in its region.
type Hold struct {
	Router devfleet.Node
	devfleet.Listing
	Tried   []string // the proxies that got the row
	Proxies []string // all proxies of the router
}

var errNoEdges = errors.New("poison-edge: this fleet has no edges")

// poisonEdge publishes a machine at which every edge fails. It waits until each edge is lost, or
// is behind a router that keeps the row in its region.
func (f *Faults) poisonEdge(ctx context.Context, in injection) error {
	app := poison.HangApp
	if in.Crash {
		app = poison.CrashApp
	}
	connecting, cancel := context.WithTimeout(ctx, awaitWithin)
	defer cancel()
	if err := f.cfg.Edges.Await(connecting, app); err != nil { // a router without proxies has no canary
		return fmt.Errorf("poison-edge: %w", err)
	}
	f.poisoned++
	id := fleet.MachineID(fmt.Sprintf("poison-edge-%d", f.poisoned))
	bad := written{f.workers(in.nodes[:1])[0], []fleet.MachineID{id}}
	f.written = append(f.written, bad)
	if err := f.cfg.World.Offer(ctx, bad.worker, devfleet.Change{ID: id, App: app}); err != nil {
		return err
	}
	edges := f.cfg.Edges
	var holds []Hold
	err := f.await(ctx, func() (err error) {
		if holds, err = f.holds(ctx); err != nil {
			return err
		}
		lost := edges.Lost()
		works := func(name string) bool { return !slices.Contains(lost, name) }
		holds = slices.DeleteFunc(holds, func(h Hold) bool {
			return h.App != app || slices.ContainsFunc(h.Tried, works)
		})
		for _, name := range edges.Names() {
			spared := func(h Hold) bool { return slices.Contains(h.Proxies, name) }
			if works(name) && !slices.ContainsFunc(holds, spared) {
				return fmt.Errorf("the bad row has not reached edge %s, and no router is holding it back", name)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("poison-edge: %w", err)
	}
	lost := edges.Lost()
	in.say(fmt.Sprintf("edges lost: %d of %d (%s)", len(lost), len(edges.Names()), some(lost)))
	for _, h := range holds {
		in.say(fmt.Sprintf("%v keeps the row of app %s in %s", h.Router, h.App, h.Region))
	}
	return nil
}

// holds returns the holds of the apps that poison edges.
func (f *Faults) holds(ctx context.Context) ([]Hold, error) {
	ctx, cancel := context.WithTimeout(ctx, devfleet.CallTimeout)
	defer cancel()
	all, err := f.cfg.Routers.Holds(ctx)
	harmless := func(h Hold) bool { return h.App != poison.HangApp && h.App != poison.CrashApp }
	return slices.DeleteFunc(all, harmless), err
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

// restartEdges restarts lost edges until all run and no router holds a bad row. The bad machines
// are withdrawn by now, but an edge is lost again if its router does not know that yet.
func (f *Faults) restartEdges(ctx context.Context, say func(string)) error {
	edges := f.cfg.Edges
	if edges == nil || len(edges.Lost()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, awaitWithin) // a restart waits for a router
	defer cancel()
	restarted := map[string]bool{}
	err := f.await(ctx, func() error {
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
			return fmt.Errorf("these edges keep hanging or crashing: %s", some(lost))
		}
		if len(holds) > 0 {
			return fmt.Errorf("%v still holds a row of app %s", holds[0].Router, holds[0].App)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("restart the lost edges: %w", err)
	}
	say(fmt.Sprintf("withdrew the bad rows and restarted %d edges; no row is held any more", len(restarted)))
	return nil
}

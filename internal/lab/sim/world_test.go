package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// World is a fleet in virtual time: a [devfleet.World], so that the faults, the truth and the
// checks of real fleets hold here too. Time passes only in Wait, WaitReady and Idle, and
// the properties of this package are checked meanwhile. One goroutine may change a World;
// several may look at it.
type World struct {
	fleet *simulation
	truth *devfleet.Truth

	looks sync.Mutex // one at a time
}

var _ devfleet.World = (*World)(nil)

// NewWorld starts a fleet with one router at most. Equal seeds and calls give equal
// courses.
func NewWorld(seed uint64, spec devfleet.Spec) (*World, error) {
	o := Options{Seed: 60 * seed, Regions: len(spec.Regions), Nodes: spec.Workers, Globals: spec.Globals, Machines: -1, Reseeds: -1, Actions: 1, Spread: time.Second}
	o = o.withDefaults()
	o.hosts, o.names = true, spec.Regions
	f, err := newSimulation(o)
	if err != nil {
		return nil, err
	}
	if err := f.play(); err != nil {
		return nil, err
	}
	f.world.Net.SetWeather(calm)
	f.world.Full, f.damage = 0, false
	w := &World{fleet: f, truth: devfleet.NewTruth()}
	return w, w.WaitReady(context.Background(), f.plan.Nodes...)
}

// Trace is a hash over the course that the world took.
func (w *World) Trace() kernel.Trace { return w.fleet.world.Trace() }

// Plan returns the nodes. They have no addresses.
func (w *World) Plan() devfleet.Plan { return w.fleet.plan }

// Start starts those of the nodes that do not run.
func (w *World) Start(_ context.Context, nodes ...devfleet.Node) error {
	return w.each(nodes, server.start)
}

// Stop ends nodes in order.
func (w *World) Stop(_ context.Context, nodes ...devfleet.Node) error {
	return w.each(nodes, server.stop)
}

// Kill ends nodes: what was not synced to disk is lost.
func (w *World) Kill(_ context.Context, nodes ...devfleet.Node) error {
	return w.each(nodes, server.crash)
}

func (w *World) each(nodes []devfleet.Node, do func(server)) error {
	for _, n := range nodes {
		do(w.fleet.server(n))
	}
	return nil
}

// Down returns the nodes that do not run.
func (w *World) Down() []devfleet.Node {
	return slices.DeleteFunc(slices.Clone(w.fleet.plan.Nodes), func(n devfleet.Node) bool { return w.fleet.server(n).Up() })
}

// Add makes the network worse.
func (w *World) Add(r link.Rule) { w.fleet.addRule(r) }

// HealNetwork makes the network whole.
func (w *World) HealNetwork() { w.fleet.world.Net.Heal() }

// Now returns the virtual time.
func (w *World) Now() time.Time { return w.fleet.world.Epoch.Add(w.fleet.world.Now()) }

// process returns the process of a node; nil for a router.
func (w *World) process(n devfleet.Node) *process { return w.fleet.named[string(n.Name)] }

func (w *World) isDown(n devfleet.Node) bool { return !w.fleet.server(n).Up() }

// Ready reports why a node is not ready, or nil.
func (w *World) Ready(_ context.Context, n devfleet.Node) error {
	w.looks.Lock()
	defer w.looks.Unlock()
	switch p := w.process(n); {
	case w.isDown(n):
		return errDown
	case p != nil:
		return p.ready()
	}
	for _, c := range w.fleet.router.regions {
		if c.from == nil || c.from.Broken() {
			return fmt.Errorf("it does not follow region %s", c.name)
		}
	}
	return nil
}

var errDown = errors.New("it does not run")

func (p *process) ready() error {
	for _, o := range p.Peers() {
		if o.Up() && !p.Connected(o) {
			return fmt.Errorf("it is not connected with %s", o.Name)
		}
	}
	if p.reporter != nil && !p.reporter.ready() {
		return errors.New("it is not ready")
	}
	return nil
}

// readyWithin bounds the wait for nodes, in virtual time.
const readyWithin = 2 * time.Minute

// WaitReady lets time pass until these nodes are ready.
func (w *World) WaitReady(ctx context.Context, nodes ...devfleet.Node) error {
	return w.fleet.settle("READY", "nodes become ready", readyWithin, func() error {
		for _, n := range nodes {
			if err := w.Ready(ctx, n); err != nil {
				return fmt.Errorf("node %v is not ready: %w", n, err)
			}
		}
		return nil
	})
}

// Truth returns what the daemons run.
func (w *World) Truth() *devfleet.Truth { return w.truth }

// Offer makes changes happen on a worker. Its node hears of them when it runs.
func (w *World) Offer(_ context.Context, worker int, changes ...devfleet.Change) error {
	place := w.fleet.plan.Places()[worker]
	h := w.fleet.named[string(place.Worker)].host
	for _, c := range changes {
		switch {
		case c.Gone:
			w.truth.End(place, c.ID)
			delete(h.runs, c.ID)
		case c.App != "":
			w.truth.Put(devfleet.Machine{Place: place, ID: c.ID, App: c.App})
			h.runs[c.ID], h.apps[c.ID] = &machineCopy{}, c.App
		default:
			w.truth.SetFailing(place, c.ID, c.Health == regionv1.HealthStatus_HEALTH_STATUS_FAILING)
		}
	}
	return nil
}

// Idle lets time pass until every node has written down what its worker runs.
func (w *World) Idle(context.Context) error {
	return w.fleet.settle("IDLE", "nodes learn what their workers run", readyWithin, func() error {
		for _, n := range w.fleet.plan.Of(devfleet.Region) {
			if !w.process(n).host.ready() {
				return fmt.Errorf("worker %v: %w", n, errDown)
			}
			others := func(m devfleet.Machine) bool { return m.Place != n.Place() }
			if d := w.truth.Snapshot().Of(n.Place()).Diff(slices.DeleteFunc(w.machines(n), others)); d != "" {
				return fmt.Errorf("worker %v: %s", n, d)
			}
		}
		return nil
	})
}

// Break gives the program of every region node a bug: it withholds machines of
// [poison.App] that others run.
func (w *World) Break() error {
	w.fleet.bug = true
	return nil
}

// Repair takes the bug away.
func (w *World) Repair() error {
	w.fleet.bug = false
	return nil
}

// Withheld returns the records that a region node does not show.
func (w *World) Withheld(_ context.Context, n devfleet.Node) (out []devfleet.Withheld, err error) {
	if w.isDown(n) {
		return nil, errDown
	}
	for _, h := range w.process(n).shards[0].withheld() {
		reason := h.Reason
		if h.Table == table.Machines { // a real program panics
			reason = store.ReasonPanic
		}
		out = append(out, devfleet.Withheld{Table: h.Table, Key: fmt.Sprint(h.Key.Columns()), Hash: fmt.Sprintf("%x", h.Hash), Reason: string(reason)})
	}
	return out, nil
}

// Release has a region node judge again what it withholds.
func (w *World) Release(_ context.Context, n devfleet.Node, _ string) error {
	r := w.process(n).shards[0]
	r.defineTables()
	return nil
}

// machines lists the machines that a node shows.
func (w *World) machines(n devfleet.Node) (out []devfleet.Machine) {
	for _, m := range w.process(n).shards[0].machines() {
		out = append(out, devfleet.Machine{Place: devfleet.Place{Region: n.Region, Worker: m.Worker}, ID: m.ID, App: m.App})
	}
	return out
}

// view returns how far a replica is.
func (r *replica) view() devfleet.View {
	v := devfleet.View{Root: fmt.Sprintf("%x", r.Store.Received().Digest()), Withheld: uint64(len(r.withheld()))}
	for _, n := range r.Behind() {
		v.Gaps += n
	}
	return v
}

// Look returns what a region node shows.
func (w *World) Look(_ context.Context, n devfleet.Node) (v devfleet.View, err error) {
	w.looks.Lock()
	defer w.looks.Unlock()
	if w.isDown(n) {
		return v, errDown
	}
	v = w.process(n).shards[0].view()
	v.Machines = w.machines(n)
	v.Rows = uint64(len(v.Machines))
	return v, nil
}

// Directory returns what a global node lists.
func (w *World) Directory(_ context.Context, n devfleet.Node) (devfleet.Directory, error) {
	w.looks.Lock()
	defer w.looks.Unlock()
	d := devfleet.Directory{Classes: map[devfleet.Listing]appreport.Class{}, Braked: map[devfleet.Listing]bool{}, Confirmed: map[fleet.Region]time.Duration{}, Shards: map[fleet.Region]devfleet.View{}}
	if w.isDown(n) {
		return d, errDown
	}
	for _, shard := range w.process(n).shards {
		core, r := shard.directory.core, fleet.Region(shard.Name)
		for _, e := range core.ChangesSince(0, 10_000) {
			if e.Presence != nil && e.Presence.Class > 0 {
				d.Classes[devfleet.Listing{Region: r, App: e.Presence.App}] = e.Presence.Class
			}
		}
		for _, app := range core.BrakedApps() {
			d.Braked[devfleet.Listing{Region: r, App: app}] = true
		}
		if age, ok := core.Age(shard.directory.now()); ok {
			d.Confirmed[r] = age
		}
		d.Shards[r] = shard.view()
	}
	return d, nil
}

// Lookup asks a global node or the router for an app's regions.
func (w *World) Lookup(ctx context.Context, n devfleet.Node, app fleet.App) (found devfleet.Found, err error) {
	found.Complete = true
	if n.Role == devfleet.Global {
		d, err := w.Directory(ctx, n)
		for at := range d.Classes {
			if at.App == app {
				found.Regions = append(found.Regions, at.Region)
			}
		}
		return found, err
	}
	w.looks.Lock()
	defer w.looks.Unlock()
	if w.isDown(n) {
		return found, errDown
	}
	for _, c := range w.fleet.router.regions {
		s := c.copy.AppStatus(app, w.fleet.router.now())
		if s.Class > 0 {
			found.Regions = append(found.Regions, c.name)
		}
		if s.Braked {
			found.Braked = append(found.Braked, c.name)
		}
		found.Complete = found.Complete && (s.MayPrune() || s.Braked || s.Part.State == coverage.Live)
	}
	return found, nil
}

// Query is not simulated.
func (w *World) Query(context.Context, devfleet.Node) ([]devfleet.Machine, error) {
	return nil, devfleet.ErrNotSimulated
}

// Wait lets time pass. Its error says which property broke meanwhile.
func (w *World) Wait(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return w.fleet.world.Run(w.fleet.world.Now() + d)
}

// Repeat calls do again and again while time passes.
func (w *World) Repeat(every time.Duration, do func(context.Context) error) (stop func()) {
	life := &kernel.Life{}
	var next func()
	next = func() {
		if do(context.Background()) == nil {
			w.fleet.world.After(every, life, next)
		}
	}
	w.fleet.world.After(every, life, next)
	return life.End
}

// machines lists the machines that have not ended.
func (r *replica) machines() (out []table.Machine) {
	r.scan(table.Machines, func(row store.Row, _ record.Position) {
		m, err := table.MachineOf(row)
		must(err)
		if m.State != claim.Ended {
			out = append(out, m)
		}
	})
	return out
}

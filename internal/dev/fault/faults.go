package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Faults injects faults into a world and heals them, one command at a time. It remembers
// the faults, for [Faults.Judge]. Safe for concurrent use.
type Faults struct {
	cfg   FaultsConfig
	turn  chan struct{} // held by the command that is carried out
	ended chan struct{} // closed by Close

	// Guarded by turn.
	storms   []func()  // each ends one storm
	written  []written // machines that faults have published since the last heal
	poisoned int       // poisoned rows so far
	broken   bool      // the nodes' program has its bug

	mu     sync.Mutex
	faults []*Fault
	upkeep []*Fault // restarts that are no faults, see Upkeep
}

// FaultsConfig of Faults. Only World is required.
type FaultsConfig struct {
	World   devfleet.World
	Edges   Edges                        // nil for none
	Routers Routers                      // required with Edges
	Rate    float64                      // ordinary changes per second, in all regions
	Sample  func(context.Context) Sample // what the nodes have counted so far; nil for nothing

	KeepDeployed bool // a heal starts DeployApp again even if all its machines are gone
}

// NewFaults returns Faults of a world without faults.
func NewFaults(cfg FaultsConfig) *Faults {
	if cfg.Sample == nil {
		cfg.Sample = func(context.Context) Sample { return Sample{} }
	}
	return &Faults{cfg: cfg, turn: make(chan struct{}, 1), ended: make(chan struct{})}
}

var errStopped = errors.New("the fleet has stopped")

// Do carries out one command. Other commands wait meanwhile. A heal returns when every node
// is ready again. Do calls say with each thing that happens.
func (f *Faults) Do(ctx context.Context, c Command, say func(string)) error {
	if err := c.Check(f.cfg.World.Plan()); err != nil {
		return err
	}
	if c.Kind == PoisonEdge && f.cfg.Edges == nil {
		return errNoEdges
	}
	select {
	case <-f.ended:
		return errStopped
	default:
	}
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-f.ended:
		return errStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.Kind == Heal {
		err := f.heal(ctx, say)
		f.healed(f.cfg.World.Now())
		return err
	}
	return f.inject(ctx, c, say)
}

// Close ends storms. Commands are refused from then on.
func (f *Faults) Close() {
	close(f.ended)
	f.turn <- struct{}{}
	f.calm()
}

// injection is a fault that is being injected.
type injection struct {
	Command
	nodes []devfleet.Node // of its target; at least one
	say   func(string)    // tells the person who gave the command
}

// who names the target in a message.
func (in injection) who() string {
	return fmt.Sprintf("%v (%s)", in.Target, devfleet.Plural(len(in.nodes), "node"))
}

func (f *Faults) inject(ctx context.Context, c Command, say func(string)) error {
	plan, k := f.cfg.World.Plan(), c.kind()
	nodes, err := c.nodes(plan)
	if err != nil {
		return err
	}
	in, fault := injection{c, nodes, say}, f.begin(ctx, c, nodes)
	say(k.effect(in))
	say(c.spared(plan, nodes))
	if err := k.inject(f, ctx, in); err != nil {
		return err
	}
	if k.passes {
		f.finished(fault)
	}
	return nil
}

// heal ends all faults.
func (f *Faults) heal(ctx context.Context, say func(string)) error {
	w := f.cfg.World
	f.countLostEdges()
	if err := f.repair(ctx); err != nil {
		return err
	}
	w.HealNetwork()
	f.calm()
	down := w.Down()
	if err := w.Start(ctx, down...); err != nil {
		return err
	}
	if err := f.release(ctx, say); err != nil { // a node that withholds machines is not ready
		return err
	}
	if err := f.withdraw(ctx, f.written); err != nil {
		return err
	}
	f.written = nil
	if err := f.rollBack(ctx, say); err != nil {
		return err
	}
	if err := w.WaitReady(ctx, slices.Concat(w.Plan().Nodes, down)...); err != nil {
		return err
	}
	if err := f.restartEdges(ctx, say); err != nil {
		return err
	}
	say(fmt.Sprintf("healed: network restored, %s restarted, all nodes are ready", devfleet.Plural(len(down), "node")))
	return nil
}

// written is the machines that a fault has published on a worker.
type written struct {
	worker int
	ids    []fleet.MachineID
}

// workers returns the numbers of the nodes' workers, as in [devfleet.Plan.Places].
func (f *Faults) workers(nodes []devfleet.Node) (out []int) {
	for i, p := range f.cfg.World.Plan().Places() {
		if slices.ContainsFunc(nodes, func(n devfleet.Node) bool { return n.Place() == p }) {
			out = append(out, i)
		}
	}
	return out
}

// withdraw ends those of the machines that still run.
func (f *Faults) withdraw(ctx context.Context, all []written) error {
	w := f.cfg.World
	for _, of := range all {
		var ends []devfleet.Change
		for _, m := range w.Truth().Snapshot().Of(w.Plan().Places()[of.worker]) {
			if slices.Contains(of.ids, m.ID) {
				ends = append(ends, devfleet.Change{ID: m.ID, Gone: true})
			}
		}
		if len(ends) == 0 {
			continue
		}
		if err := w.Offer(ctx, of.worker, ends...); err != nil {
			return err
		}
	}
	return nil
}

// Bounds of the wait for the effect of a fault, and for its end.
const (
	awaitWithin = time.Minute
	awaitEvery  = 50 * time.Millisecond
)

// await calls done until it returns nil. When the time is over it returns the last error.
func (f *Faults) await(ctx context.Context, done func() error) error {
	w := f.cfg.World
	for until := w.Now().Add(awaitWithin); ; {
		err := done()
		if err == nil {
			return nil
		}
		if stop := w.Wait(ctx, awaitEvery); stop != nil || w.Now().After(until) {
			return errors.Join(err, stop)
		}
	}
}

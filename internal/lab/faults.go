package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/link"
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
	World   World
	Edges   Edges                        // nil for none
	Routers Routers                      // required with Edges
	Rate    float64                      // ordinary changes per second, in all regions
	Sample  func(context.Context) Sample // what the nodes have counted so far; nil for nothing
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

func (f *Faults) inject(ctx context.Context, c Command, say func(string)) error {
	w := f.cfg.World
	nodes, err := c.Target.Resolve(w.Plan())
	if err != nil {
		return err
	}
	fault := f.begin(ctx, c, nodes)
	say(c.effect(nodes))
	say(c.spared(w.Plan(), nodes))
	switch c.Kind {
	case Partition, Delay, Loss:
		w.Add(c.Rule(nodes))
	case Kill:
		return w.Kill(ctx, nodes...)
	case Stop:
		return w.Stop(ctx, nodes...)
	case Poison:
		return f.poison(ctx, nodes, say)
	case PoisonEdge:
		return f.poisonEdge(ctx, c, nodes[0], say)
	case Storm:
		f.storm(nodes)
	case MassDelete:
		return f.massDelete(ctx, nodes, say)
	case Upgrade:
		if err := f.upgrade(ctx, c.AtOnce, nodes, say); err != nil {
			return err
		}
		f.finished(fault)
	}
	return nil
}

// Rule is what a fault does to the network.
func (c Command) Rule(nodes []Node) link.Rule {
	cut := c.Kind == Partition
	r := link.Rule{Across: cut, Quality: link.Quality{Delay: c.Delay, Loss: c.Loss, Cut: cut}}
	for _, n := range nodes {
		r.Nodes = append(r.Nodes, link.Node(n.String()))
	}
	return r
}

// upgrade restarts nodes, as the roll-out of a new version does. Their machines keep
// running.
func (f *Faults) upgrade(ctx context.Context, atOnce bool, nodes []Node, say func(string)) error {
	w, size := f.cfg.World, 1
	if atOnce {
		size = len(nodes)
	}
	done := 0
	for step := range slices.Chunk(nodes, size) {
		if err := errors.Join(w.Stop(ctx, step...), w.Start(ctx, step...)); err != nil {
			return err
		}
		if err := w.WaitReady(ctx, step...); err != nil {
			return err
		}
		done += len(step)
		say(fmt.Sprintf("upgraded %d of %d", done, len(nodes)))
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
	w.Mend()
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
	if err := w.WaitReady(ctx, slices.Concat(w.Plan().Nodes, down)...); err != nil {
		return err
	}
	if err := f.restartEdges(ctx, say); err != nil {
		return err
	}
	say(fmt.Sprintf("healed: the network is whole, %d nodes were started again, all are ready", len(down)))
	return nil
}

// StormApp is the app of the machines that a storm writes.
const StormApp = fleet.App("storm")

// A storm writes a hundred times the region's share of ordinary changes, and at least 200
// machines a second.
const (
	stormFactor = 100
	stormLeast  = 200.0 // writes per second
	stormIDs    = 20    // machines on each worker, which it writes again and again
	stormTick   = 20 * time.Millisecond
)

// written is the machines that a fault has published on a worker.
type written struct {
	worker int
	ids    []fleet.MachineID
}

// workers returns the numbers of the nodes' workers, as in [Plan.Places].
func (f *Faults) workers(nodes []Node) (out []int) {
	for i, p := range f.cfg.World.Plan().Places() {
		if slices.ContainsFunc(nodes, func(n Node) bool { return n.Place() == p }) {
			out = append(out, i)
		}
	}
	return out
}

// storm writes the same machines again and again until calm is called. A slow daemon makes
// it slower.
func (f *Faults) storm(nodes []Node) {
	w, workers := f.cfg.World, f.workers(nodes)
	share := f.cfg.Rate / float64(len(w.Plan().Places()))
	perSecond := max(stormLeast/float64(len(workers)), stormFactor*share)
	for _, worker := range workers {
		s := written{worker: worker}
		for i := range stormIDs {
			s.ids = append(s.ids, fleet.MachineID(fmt.Sprintf("storm-%d-%d", worker, i+1)))
		}
		f.written = append(f.written, s)
		limit, next := Rate(w.Now(), perSecond), 0
		f.storms = append(f.storms, w.Repeat(stormTick, func(ctx context.Context) error {
			for now := w.Now(); limit.AllowN(now, 1); next++ {
				if err := w.Offer(ctx, worker, Change{ID: s.ids[next%len(s.ids)], App: StormApp}); err != nil {
					return err
				}
			}
			return nil
		}))
	}
}

// calm ends all storms.
func (f *Faults) calm() {
	for _, stop := range f.storms {
		stop()
	}
	f.storms = nil
}

// withdraw ends those of the machines that still run.
func (f *Faults) withdraw(ctx context.Context, all []written) error {
	w := f.cfg.World
	for _, of := range all {
		var ends []Change
		for _, m := range w.Truth().Snapshot().Of(w.Plan().Places()[of.worker]) {
			if slices.Contains(of.ids, m.ID) {
				ends = append(ends, Change{ID: m.ID, Gone: true})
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

// massDelete withdraws every machine of the nodes' workers.
func (f *Faults) massDelete(ctx context.Context, nodes []Node, say func(string)) error {
	var all []written
	n, places, truth := 0, f.cfg.World.Plan().Places(), f.cfg.World.Truth().Snapshot()
	for _, worker := range f.workers(nodes) {
		of := written{worker: worker}
		for _, m := range truth.Of(places[worker]) {
			of.ids = append(of.ids, m.ID)
		}
		n += len(of.ids)
		all = append(all, of)
	}
	if err := f.withdraw(ctx, all); err != nil {
		return err
	}
	say(fmt.Sprintf("withdrawn: %d machines of %d workers", n, len(nodes)))
	return nil
}

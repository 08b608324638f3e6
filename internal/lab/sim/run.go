package sim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// Result of one run.
type Result struct {
	Options Options
	Script  kernel.Script
	Trace   kernel.Trace
	Virtual time.Duration
	Events  uint64
	Hits    Counts // states that were reached, and checks of properties
	Faults  Counts // actions performed, by kind, and what became of frames
	Err     error  // what broke, if anything

	played map[string]kernel.Trace // by replica, at the end of the script
}

// Counts counts things by name.
type Counts map[string]uint64

func (c Counts) add(o Counts) {
	for name, n := range o {
		c[name] += n
	}
}

// States that are counted. A run of many seeds must have reached most of them to be
// evidence.
const (
	HitBack      = "a start on a replaced disk had all its rows back"
	HitGone      = "a start on a replaced disk lost rows that no peer told of"
	HitAside     = "a write was set aside: it was older than a dropped tombstone"
	HitLeft      = "a shared write left with the disks that had it"
	HitUnheard   = "what a node had not received was forgotten with its writer"
	HitEarly     = "a changeset came before another"
	HitFailed    = "a sync broke off"
	HitRepaired  = "copies that differed were repaired"
	HitPushed    = "push alone sufficed"
	HitWithheld  = "a record was withheld"
	HitHanded    = "a machine was taken over, and its old copy stopped"
	HitDestroyed = "a machine was destroyed, and a copy elsewhere stopped"
	HitTwice     = "a machine ran twice at rest, and was marked"
	HitReseeded  = "a region went on from a copy"
	HitBackAgain = "a region went back to what it had before"
	HitJoined    = "a node had missed a reseed, and was taken in"
	HitRedefined = "a table changed while rows of its old definition were on their way"
	HitLooped    = "a node crashed again and again beside a cut, and others wrote beyond it"
)

// MustHit lists them, except those that are too rare.
func MustHit() []string {
	return []string{HitBack, HitGone, HitAside, HitLeft, HitUnheard, HitEarly, HitFailed, HitRepaired, HitPushed, HitWithheld, HitHanded, HitDestroyed, HitTwice, HitReseeded, HitBackAgain, HitJoined, HitLooped, HitRedefined}
}

// Run performs the script of a seed, then ends all faults and checks that all nodes become
// equal.
func Run(o Options) Result {
	o = o.withDefaults()
	f, err := newSimulation(o)
	if err != nil {
		return Result{Options: o, Err: err}
	}
	defer f.close()
	if f.script = o.Script; f.script == nil {
		f.script = newScript(f)
	}
	err = f.run()
	f.faults.add(f.world.Net.Fates)
	return Result{o, f.script, f.world.Trace(), f.world.Now(), f.world.Events(), f.hits, f.faults, err, f.played}
}

// begin is when the script starts. All nodes are connected by then.
const begin = 2 * time.Second

func (f *simulation) run() error {
	routes := func() error { // slow: reporters take turns, refused ones wait, and a class changes only after a hold
		return f.settle("L3", "the router knows where every app is, and has proof where it is not", 90*time.Second, f.checkRouter)
	}
	for _, step := range []func() error{f.play, f.heal, f.calmDay, routes, f.replace} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// start starts the nodes, the router and the machines, on a calm network.
func (f *simulation) start() {
	f.world.Net.SetWeather(calm)
	for _, p := range f.all {
		p.Shards[0].Alone = p == f.all[0] || f.all[0].Cluster != p.Cluster
		if !p.joinsLate() {
			p.start()
		}
	}
	for _, p := range f.all {
		p.Shards[0].Alone = false
	}
	if f.opts.Globals > 0 {
		f.router = newRouter(f)
		f.router.start()
	}
	f.startHosts()
}

// play starts all nodes and performs the script.
func (f *simulation) play() error {
	f.start()
	f.world.At(begin, nil, func() { f.world.Net.SetWeather(storms[f.world.Stream("conditions").IntN(len(storms))]) })
	for _, a := range f.script {
		f.world.At(begin+a.At, nil, func() { f.perform(a) })
	}
	err := f.world.Run(begin + f.opts.Spread)
	f.played = maps.Clone(f.world.Traces)
	delete(f.played, "script")
	return err
}

// heal ends all faults, and fails unless all nodes become equal.
func (f *simulation) heal() error {
	f.healed = true
	f.world.Net.Heal()
	if f.router != nil {
		f.router.start()
	}
	f.world.Net.SetWeather(calm)
	f.world.Full = 0
	for _, p := range f.all {
		p.heal()
	}
	for _, region := range slices.Sorted(maps.Keys(f.generations)) {
		f.join(region)
	}
	return f.recover("L4", "every fault heals")
}

// heal sets the clock and the tables of p right, and starts it.
func (p *process) heal() {
	p.Skew = 0
	if p.shards[0].lacking {
		p.stop() // an upgrade: real databases change their tables only when they are opened
	}
	p.define(definition{sized: p.fleet.opts.redefines()})
	p.start()
}

// recover fails unless all nodes soon have received the same, and then become equal. The
// second takes longer: only a repair spreads rows that an interrupted sync brought from a
// node that then lost its disk.
func (f *simulation) recover(id, says string) error {
	if err := f.settle(id, says, 30*time.Second, f.received); err != nil {
		return err
	}
	if err := f.settle("L5", "copies that have received the same become equal", 15*time.Minute, f.equal); err != nil {
		return err
	}
	if err := f.settle("S13", saysS13, handedWithin, func() error { return errors.Join(machinesRunOnce(f), f.equal()) }); err != nil {
		return err
	}
	return f.check(nil)
}

// equal returns the first difference between replicas, or nil.
func (f *simulation) equal() error {
	if err := f.ready(); err != nil {
		return err
	}
	if f.compared == nil {
		f.compared = new(f.received())
		if *f.compared == nil {
			*f.compared = allEqual(f)
		}
	}
	return *f.compared
}

// ready returns nil if all nodes run, are connected, and may write.
func (f *simulation) ready() error {
	for _, p := range f.all {
		if !p.ConnectedToAll() {
			return fmt.Errorf("%s is not connected with all its peers", p.Name)
		}
		for _, r := range p.shards {
			if !r.Begun() {
				return fmt.Errorf("%s may not write yet", r.ID())
			}
		}
	}
	return nil
}

// received returns nil if all nodes are ready, and have received the same.
func (f *simulation) received() error {
	if err := f.ready(); err != nil {
		return err
	}
	first := map[*history]*replica{}
	for _, p := range f.all {
		for _, r := range p.shards {
			o := cmp.Or(first[r.history], r)
			first[r.history] = o
			if a, b := r.Store.Received(), o.Store.Received(); !maps.Equal(a.Nodes, b.Nodes) || !maps.Equal(a.Shared, b.Shared) {
				return unequal{r, o}
			}
		}
	}
	return nil
}

// unequal is two replicas that have not received the same. Its text is long, and seldom needed.
type unequal [2]*replica

func (u unequal) Error() string {
	return fmt.Sprintf("%s has received %v, %s %v", u[0].ID(), u[0].Store.Received(), u[1].ID(), u[1].Store.Received())
}

// settle lets time pass until ok returns nil, and fails if that takes too long.
func (f *simulation) settle(id, says string, within time.Duration, ok func() error) error {
	for began := f.world.Now(); ; {
		err := ok()
		if err == nil {
			return nil
		}
		if f.world.Now() >= began+within {
			return &Violation{id, says, fmt.Errorf("%v after %v: %w", within, began, err)}
		}
		if err := f.world.Run(f.world.Now() + 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// calmDay makes every node write once more on a network without faults, also rows that some
// nodes refuse. All nodes must
// soon be equal. Usually pushes alone suffice.
func (f *simulation) calmDay() error {
	before := f.counts().Syncs
	for i, p := range f.all {
		for _, r := range p.shards {
			n := 1<<30 + i
			_, err := r.Update(func(tx store.Tx) error {
				if !r.Peers {
					return tx.Put(ranked, store.Row{record.Of("calm"), record.Of(n), record.Of(n)})
				}
				if !r.constrained() {
					n += poison
				}
				return tx.Put(owned, append(store.Row{record.Of(string(p.Name)), record.Of("calm")}, r.cells(owned, n)...))
			})
			must(err)
		}
	}
	if err := f.settle("L1", "a quiet cluster is equal within 5 s, poison or not", 5*time.Second, f.equal); err != nil {
		return err
	}
	if f.counts().Syncs == before {
		f.hit(HitPushed)
	}
	return f.check(nil)
}

// counts sums what all replicas have counted.
func (f *simulation) counts() (sum kernel.Counts) {
	for _, p := range f.all {
		for _, r := range p.shards {
			sum.Early, sum.Failed, sum.Repairs, sum.Syncs = sum.Early+r.Counts.Early, sum.Failed+r.Counts.Failed, sum.Repairs+r.Counts.Repairs, sum.Syncs+r.Counts.Syncs
		}
	}
	return sum
}

// replace gives one node an empty disk while all others run. It must get all its rows back.
func (f *simulation) replace() error {
	n := f.counts()
	f.hits[HitEarly], f.hits[HitFailed], f.hits[HitRepaired] = n.Early, n.Failed, n.Repairs
	p := f.all[f.opts.Seed%uint64(len(f.all))]
	if len(p.Peers()) == 0 {
		return nil
	}
	p.stop()
	p.replaceDisks(false)
	gone := f.hits[HitGone]
	p.start()
	if err := f.recover("L8", "an empty disk fills, and nothing is lost"); err != nil {
		return err
	}
	if f.hits[HitGone] > gone {
		return &Violation{ID: "L8", Says: "an empty disk fills, and nothing is lost", Err: fmt.Errorf("%s lost rows that its peers had", p.Name)}
	}
	return nil
}

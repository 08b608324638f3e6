package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// In two of three seeds each region is cut in two for a while. Meanwhile one of these happens:
//   - the last node joins while another node, which is cut off, evicts and forgets nodes
//   - a node crashes again and again, so it has many incarnations, and both sides write
//   - tables change while rows of the old definitions are on their way: a table and a column are
//     dropped and come back. Dropped data is kept, so in the end all that was written shows.

func (o Options) hasNewcomers() bool { return o.Seed%3 == 1 && o.Nodes > 2 }
func (o Options) hasLoops() bool     { return o.Seed%6 == 2 && o.Nodes > 1 }
func (o Options) redefines() bool    { return o.Seed%6 == 5 && o.Nodes > 1 && !o.SQLite }

// splitSteps is how often it happens. The cut ends before the last two times.
const splitSteps = 8

// newSplit returns the actions that cut a region in two, and what happens meanwhile.
func newSplit(f *simulation, all []*process) (s kernel.Script) {
	o, r := f.opts, f.world.Stream("split")
	if !o.hasNewcomers() && !o.hasLoops() && !o.redefines() {
		return nil
	}
	step := o.Spread / (splitSteps + 2)
	add := func(at time.Duration, kind string, who, with *process, n int) {
		s = append(s, kernel.Action{At: at.Round(time.Millisecond), Kind: kind, Who: string(who.Name), With: string(with.Name), N: r.IntN(1<<28)*4 + n})
	}
	last := all[len(all)-1]
	r.Shuffle(len(all)-1, func(i, j int) { all[i], all[j] = all[j], all[i] })
	side := 1
	if !o.hasNewcomers() {
		side += r.IntN(len(all) - 1)
	}
	across := func(at time.Duration, kind string) {
		for _, p := range all[:side] {
			for _, o := range all[side:] {
				add(at, kind, p, o, 1)
			}
		}
	}
	across(step/2, "cut")
	for n := range splitSteps {
		at, definition := time.Duration(n+1)*step, r.IntN(4)
		soon := func() time.Duration { return at + time.Duration(r.Int64N(int64(step))) }
		if n == splitSteps-2 {
			across(at, "join")
		}
		switch {
		case o.hasNewcomers():
			add(at, "start", last, last, 0)
			add(soon(), "write", last, last, 0)
			add(soon(), "evict", all[0], last, 0)
			add(soon(), "forget-nodes", all[0], all[0], 0)
		case o.hasLoops():
			other := all[side+r.IntN(len(all)-side)]
			add(at, "restart", all[0], all[0], 0)
			add(soon(), "write", all[0], all[0], 0)
			add(soon(), "write", other, other, 0)
			add(soon(), "forget-nodes", other, other, 0)
		default:
			for i, p := range all { // each changes its tables in its own time; those beyond the cut miss some changes
				if i < side || n >= splitSteps-2 {
					add(soon(), "define", p, p, definition)
				}
				add(soon(), "write", p, p, 0)
			}
		}
	}
	return s
}

// scatter returns actions at random times, each at a random node of a region.
func scatter(f *simulation, r *rand.Rand, n int, kinds []string) (s kernel.Script) {
	for range n {
		name, at := string(f.all[r.IntN(len(f.all)-len(f.globals))].Name), time.Duration(r.Int64N(int64(f.opts.Spread)))
		s = append(s, kernel.Action{At: at.Round(time.Millisecond), Kind: kinds[r.IntN(len(kinds))], Who: name, With: name, N: r.IntN(1 << 30)})
	}
	return s
}

// joinsLate reports whether p is a newcomer: it does not run at first.
func (p *process) joinsLate() bool {
	return p.fleet.opts.hasNewcomers() && p.Cluster != "global" && strings.HasSuffix(string(p.Name), fmt.Sprint("-", p.fleet.opts.Nodes))
}

// awaitsNewcomer reports whether p may hear of a newcomer at any moment. Until then p must not
// forget evicted nodes. Real nodes keep the last 500 evicted names, so they never forget that
// early; simulated ones may keep none. Met lists the peers that p takes for connected: behind a
// cut, these may have ended since.
func (p *process) awaitsNewcomer(met []record.Node) bool {
	all := p.fleet.of(p.Cluster)
	return slices.ContainsFunc(all, func(n *process) bool {
		heard := func(o *process) bool {
			return o != n && o.Up() && o.shards[0].Store.Received().At(n.Name) != (record.Position{})
		}
		return n.joinsLate() && n != p && !heard(p) && (len(met) > 0 || !slices.ContainsFunc(all, heard))
	})
}

// loopMany is the number of starts from which on a node counts as in a crash loop.
const loopMany = 5

// restart makes p crash and starts it again at once, as a supervisor does.
func (p *process) restart() {
	p.crash()
	p.start()
	if p.restarts++; p.restarts >= loopMany && slices.ContainsFunc(p.fleet.of(p.Cluster), func(o *process) bool { return p.lacks(o) && !p.Reaches(o.Process) }) {
		p.fleet.hit(HitLooped)
	}
}

// lacks reports whether p has not received everything that o, which runs, has written.
func (p *process) lacks(o *process) bool {
	return o.Up() && p.shards[0].Store.Received().At(o.Name).Before(o.shards[0].Store.Received().At(o.Name))
}

package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// actions are the kinds of actions of a script. One that is listed more often is chosen more
// often.
var actions = strings.Fields(strings.Repeat("write ", 24) + strings.Repeat("push-again forget start part ", 8) + strings.Repeat("ask ", 6) +
	strings.Repeat("cut stop compare ", 4) + strings.Repeat("join evict crash weather forget-nodes ", 3) + strings.Repeat("image clock empty-disk older ", 2) + "old-disk damage")

// storms are the weathers that a script chooses from.
var storms = []kernel.Weather{
	{Delay: 2 * time.Millisecond, Jitter: time.Millisecond},
	{Delay: 5 * time.Millisecond, Jitter: 10 * time.Millisecond, Loss: 0.05},
	{Delay: 20 * time.Millisecond, Jitter: 200 * time.Millisecond, Loss: 0.1, Duplicate: 0.05, Reorder: 0.1},
	{Delay: 100 * time.Millisecond, Jitter: 400 * time.Millisecond, Loss: 0.4, Duplicate: 0.2, Reorder: 0.5},
	{Delay: 2 * time.Millisecond, Duplicate: 0.5, Reorder: 0.5, Jitter: 50 * time.Millisecond},
	{Delay: 10 * time.Millisecond, Rate: 8 << 10},
	{Delay: 300 * time.Millisecond, Jitter: 500 * time.Millisecond},
}

// calm is the weather after all faults.
var calm = storms[0]

// newScript writes the script of a seed. An action that cannot be done when its time comes
// does nothing. Each script leaves out up to three kinds of actions, because all kinds
// together hide each other's effects. N of an action seeds its random choices.
func newScript(f *simulation) (s kernel.Script) {
	r := f.world.Stream("script")
	out := []string{actions[r.IntN(len(actions))], actions[r.IntN(len(actions))], actions[r.IntN(len(actions))]}
	add := func(at time.Duration, kind string, who, with record.Node) {
		s = append(s, kernel.Action{At: at.Round(time.Millisecond), Kind: kind, Who: string(who), With: string(with), N: r.IntN(1 << 30)})
	}
	for range f.opts.Actions {
		kind, at, p := actions[r.IntN(len(actions))], time.Duration(r.Int64N(int64(f.opts.Spread))), f.all[r.IntN(len(f.all))]
		if kind != "write" && slices.Contains(out, kind) {
			continue
		}
		with := p.Name
		if n := len(p.Peers()); n > 0 && kind != "write" {
			with = p.Peers()[r.IntN(n)].Name
		}
		add(at, kind, p.Name, with)
		// Half of the time, the action is followed by one that is likely to do harm after it.
		switch next := at + time.Millisecond; {
		case r.IntN(2) == 0:
		case kind == "part":
			add(next, "forget", p.Name, p.Name)
		case kind == "forget":
			add(next, "compare", p.Name, with)
			add(next, "push-again", p.Name, with)
		case strings.HasSuffix(kind, "disk"): // a first write straight after the start
			add(at+time.Millisecond, "start", p.Name, p.Name)
			add(at+time.Duration(r.IntN(3000))*time.Millisecond, "write", p.Name, p.Name)
		}
	}
	s = slices.Concat(s, scatter(f, f.world.Stream("commands"), min(f.opts.Machines, 1)*f.opts.Actions, commands), scatter(f, f.world.Stream("reseeds"), f.opts.Reseeds, []string{reseed, reseed, goBack}))
	for _, r := range f.plan.Spec.Regions {
		s = append(s, newSplit(f, f.of(string(r)))...)
	}
	slices.SortStableFunc(s, func(a, b kernel.Action) int { return cmp.Compare(a.At, b.At) })
	return s
}

// perform does one action of a script, or nothing if it cannot be done now.
func (f *simulation) perform(a kernel.Action) {
	if a.Who == "" && !f.healed {
		if c, err := fault.Parse(strings.Fields(a.Kind)); err == nil {
			f.world.Note(a.Kind, "script", nil)
			f.faults[a.Kind]++
			f.world.Fail(f.obey(c))
		}
		return
	}
	p, with := f.named[a.Who], f.named[a.With]
	if f.healed || p == nil || with == nil {
		return
	}
	f.world.Note(a.String(), "script", nil)
	f.faults[a.Kind]++
	chance := rand.New(rand.NewPCG(uint64(a.N), 7))
	switch a.Kind {
	case "weather":
		f.world.Net.SetWeather(storms[a.N%len(storms)])
	case "cut":
		f.world.Net.Cut(a.Who, a.With)
		if a.N%4 > 0 {
			f.world.Net.Cut(a.With, a.Who)
		}
	case "join":
		f.world.Net.Join(a.Who, a.With)
		f.world.Net.Join(a.With, a.Who)
	case "clock":
		if !f.opts.SQLite {
			p.jumpClock(chance)
		}
	case "image":
		p.takeImages()
	case "start", "older":
		for _, r := range p.shards {
			if !p.Up() {
				r.lacking = a.Kind == "older"
			}
		}
		p.start()
	case "stop":
		p.stop()
	case "crash":
		p.crash()
	case "restart":
		p.restart()
	case "define":
		p.define(definition{sized: a.N%2 > 0, lacking: a.N/2%2 > 0})
	case takeOver, withdraw, destroy:
		p.host.command(a.Kind, chance)
	case reseed:
		f.reseed(p, chance)
	case goBack:
		f.goBack(p.Cluster, chance)
	case "empty-disk", "old-disk":
		p.stop()
		p.replaceDisks(a.Kind == "old-disk")
	default:
		if r := p.shards[int(a.At/time.Millisecond)%len(p.shards)]; p.Up() {
			r.do(a.Kind, with, chance)
		}
	}
}

// jumpClock sets p's clock wrong, by seconds or by days. Then p drops old tombstones, as nodes do
// every minute. None is old, whatever the clock shows.
func (p *process) jumpClock(chance *rand.Rand) {
	p.Skew = time.Duration(chance.IntN(120)-60) * time.Second
	if chance.IntN(2) == 0 {
		p.Skew *= 24 * 60 * 60 / 4
	}
	for _, r := range p.shards {
		if p.Up() {
			n, err := r.Store.Forget(context.Background(), p.Wall().Add(-runner.TombstoneAge), 1000)
			must(err)
			if n > 0 {
				p.fleet.world.Fail(fmt.Errorf("%s drops %d tombstones after %v, because its clock is %v off", r.ID(), n, p.World.Now(), p.Skew))
			}
		}
	}
}

func (p *process) start() {
	if !p.Up() {
		p.Generation = p.shards[0].generation
		p.Start()
		p.startReports()
	}
}

func (p *process) stop() {
	if p.Up() {
		p.End(func(s kernel.Store) { must(s.Close()) })
	}
}

func (p *process) crash() {
	if p.Up() {
		p.End(kernel.Store.Crash)
	}
}

// takeImages copies the disks of p, so that they can be put back later.
func (p *process) takeImages() {
	for _, r := range p.shards {
		r.image = r.database
		r.image.disk = r.disk.copy()
	}
}

// replaceDisks replaces the disks of p, which is down: by an old copy, or by empty ones.
func (p *process) replaceDisks(old bool) {
	for _, r := range p.shards {
		before := r.history // an image may be from before a reseed
		if old && r.image.disk != nil {
			r.database = r.image
			r.disk = r.image.disk.copy()
		} else {
			r.disk = p.fleet.newDisk()
		}
		for _, m := range []*history{before, r.history} {
			a := m.author(p.Name)
			a.lost, a.replaced = true, true
		}
	}
}

// do performs an action that is about one shard of a running process.
func (r *replica) do(kind string, with *process, chance *rand.Rand) {
	m, peer := r.history, with.Name
	connected := with != r.proc && r.proc.Connected(with.Process)
	switch {
	case kind == "write":
		r.write(chance)
	case kind == "push-again" && len(m.pushed) > 0: // any node may receive any changeset, more than once
		c := m.pushed[len(m.pushed)-1-chance.IntN(min(len(m.pushed), 20))]
		if of := r.fleet.named[string(c.Incarnation.Node)]; of != nil {
			with = of
		}
		r.Push(with.Process, []record.Changeset{c})
	case kind == "ask" && connected:
		r.Sync(peer, store.Question{Have: r.Store.Received()}, store.Sync, func(bool) {})
	case kind == "part" && connected:
		r.takePart(with.shard(r.Name), chance.IntN(12))
	case kind == "compare" && connected:
		r.Repair(peer)
	case kind == "forget":
		r.forget()
	case kind == "evict" && with != r.proc && r.Peers: // the node often runs, and is connected
		if m.mistakes = m.mistakes || r.fleet.opts.Seed%2 == 0 && chance.IntN(3) > 0; !m.mistakes { // evict a name that no node has
			peer = record.Node(fmt.Sprint("once", chance.IntN(100)))
		}
		_, err := r.Store.Evict(context.Background(), peer, record.Position{})
		must(err)
		r.Changed("evicts")
	case kind == "forget-nodes":
		met, all := r.Met()
		if !all || r.proc.awaitsNewcomer(met) {
			return
		}
		before := r.look()
		must(r.Store.ForgetNodes(context.Background(), chance.IntN(4), met...))
		r.invalidate()
		r.fleet.world.Fail(m.forgottenNodes(before, r.look()))
		r.did("forgets nodes")
	case kind == "damage" && r.fleet.damage:
		m.damaged = true
		r.Store.(interface{ Damage(func(int) int) }).Damage(chance.IntN)
		r.invalidate()
	}
}

// takePart takes the first pages of a sync, which then breaks off.
func (r *replica) takePart(from *replica, pages int) {
	snap, err := from.Store.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	into := r.Collect(store.Sync)
	each(snap, store.Question{Have: r.Store.Received()}, pages, 1, func(p store.Page) {
		must(into.Add(context.Background(), p, false))
		r.Changed("takes a page")
	})
}

// forget drops tombstones, whatever their age.
func (r *replica) forget() {
	_, err := r.Store.Forget(context.Background(), r.proc.Wall().Add(time.Hour), 1000)
	must(err)
	r.invalidate()
	r.did("forgets")
}

// write commits random changes of up to three rows.
func (r *replica) write(chance *rand.Rand) {
	if !r.Begun() {
		return
	}
	val, kinds := chance.IntN(1<<20), []string{owned, owned, shared, ranked, late}
	if chance.IntN(10) == 0 {
		val += poison
	}
	if !r.Peers {
		kinds = []string{ranked} // global nodes have no other rows
	}
	_, err := r.Update(func(tx store.Tx) error {
		var errs []error
		for range 1 + chance.IntN(3)*chance.IntN(2) {
			id, deletes := record.Of(fmt.Sprint("row", chance.IntN(3))), chance.IntN(3) == 0
			t, row := kinds[chance.IntN(len(kinds))], store.Row{id}
			switch {
			case t == late && r.lacking:
				continue
			case t == owned:
				row = store.Row{record.Of(string(r.proc.Name)), id}
			case t == ranked:
				row, deletes = store.Row{id, record.Of(chance.IntN(100))}, false
			}
			if deletes {
				errs = append(errs, tx.Delete(t, row...))
			} else {
				errs = append(errs, tx.Put(t, append(row, r.cells(t, val)...)))
			}
		}
		return errors.Join(errs...)
	})
	if err != nil && !errors.Is(err, store.ErrOvertaken) && !r.constrained() {
		r.fleet.world.Fail(fmt.Errorf("%s writes: %w", r.ID(), err))
	}
}

// put writes one row, if it ranks above what is there.
func (r *replica) put(table string, row ...record.Value) {
	if _, err := r.Update(func(tx store.Tx) error { return tx.Put(table, row) }); err != nil && !errors.Is(err, store.ErrOvertaken) && !r.proc.full {
		r.fleet.world.Fail(fmt.Errorf("%s writes %v: %w", r.ID(), row, err))
	}
}

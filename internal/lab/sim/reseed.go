package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// backToAnything breaks a rule of the reseed, to show that the simulation notices.
const backToAnything memstore.Mutant = "a region goes back to whatever its nodes have put aside"

// The commands of an operator.
const (
	reseed = "reseed"
	goBack = "go-back"
)

// beginWithin is how long it takes until a command has reached every node.
const beginWithin = 3 * time.Second

// database is a disk, and what its data belongs to.
type database struct {
	disk       disk
	history    *history
	generation int // of the region, from 0
}

// generation is the latest generation of a region.
type generation struct {
	number  int
	history *history
	image   disk // the copy that a reseed restores; nil after the undo of a reseed
	back    int  // the generation to which an undo returns
}

// beginGeneration makes the nodes of a region begin a generation. Some do not get the command.
// Nothing happens if no global node can register it.
func (f *simulation) beginGeneration(region string, l generation, chance *rand.Rand) {
	l.number = f.generations[region].number + 1
	if len(f.globals) > 0 {
		i := slices.IndexFunc(f.globals, func(g *process) bool { return g.Up() })
		if i < 0 {
			return
		}
		f.globals[i].register(region, l.number)
	}
	f.generations[region] = l
	for _, p := range f.of(region) {
		wait := time.Duration(chance.Int64N(int64(beginWithin)))
		if chance.IntN(4) > 0 {
			f.world.After(wait, nil, func() { p.begin(l, false) })
		}
	}
}

// register stores the generation of a region at a global node.
func (p *process) register(region string, number int) {
	g := generationOf(number)
	p.shard(region).list("generation", appreport.Rank{Generation: g}, directory.Entry{Generation: &g})
}

// of returns the nodes of a region.
func (f *simulation) of(region string) []*process {
	return slices.DeleteFunc(slices.Clone(f.all), func(p *process) bool { return p.Cluster != region })
}

// reseed restores the region of p from a copy of p, which may be an old one.
func (f *simulation) reseed(p *process, chance *rand.Rand) {
	r := p.shards[0]
	from := r.image
	if from.disk == nil || chance.IntN(2) == 0 {
		from = database{disk: r.disk.copy(), history: r.history}
	}
	f.beginGeneration(p.Cluster, generation{history: r.truth(from), image: from.disk}, chance)
}

// goBack undoes the last reseed of a region.
func (f *simulation) goBack(region string, chance *rand.Rand) {
	var to database
	for _, p := range f.of(region) {
		if aside := p.shards[0].aside; aside.disk != nil && (to.disk == nil || aside.generation > to.generation) {
			to = aside
		}
	}
	if to.disk != nil {
		f.beginGeneration(region, generation{history: to.history, back: to.generation}, chance)
	}
}

// begin makes a node go on in a new generation of its region, and keeps its data for an undo. A
// node that is late, or has no data to return to, starts empty, as region/reseed does.
func (p *process) begin(l generation, late bool) {
	r := p.shards[0]
	if !p.Up() || r.generation >= l.number {
		return
	}
	p.stop()
	with, hit := database{history: l.history, generation: l.number}, HitBackAgain
	switch {
	case !late && l.image != nil:
		with.disk, hit = l.image.strip(r), HitReseeded
	case !late && r.generation == l.back: // it missed the reseed that is undone
		with.disk = r.disk
	case r.aside.disk != nil && (!late && r.aside.generation == l.back || p.fleet.opts.Mutant == backToAnything):
		with.disk = r.aside.disk
	default:
		with.disk, hit = p.fleet.newDisk(), HitJoined
		a := l.history.author(p.Name)
		a.lost, a.replaced = true, true
	}
	if with.disk != r.disk {
		r.aside = r.database
	}
	r.database = with
	p.start()
	p.fleet.hit(hit)
}

// join brings nodes that missed the last reseed of a region into the new generation. If every
// node missed it, it is ordered again.
func (f *simulation) join(region string) {
	l, all := f.generations[region], f.of(region)
	if len(f.globals) > 0 && f.globals[0].Up() {
		f.globals[0].register(region, l.number)
	}
	late := slices.ContainsFunc(all, func(p *process) bool { return p.shards[0].generation == l.number })
	for _, p := range all {
		p.begin(l, late)
	}
}

// truth returns the history that begins with a copy of a disk of r: after a reseed, only what
// the copy has may show.
func (r *replica) truth(from database) *history {
	of := from.history
	s, err := from.disk.copy().open(r)
	must(err)
	defer func() { must(s.Close()) }()
	v, m := r.viewOf(s), newHistory(r.history.cluster, r.history.shard, r.history.tables)
	for at, rows := range of.was { // peers are told of them one after the other
		if !v.have.At(at.Incarnation.Node).Before(at) {
			m.was[at] = rows
		}
	}
	for n, rows := range v.owned {
		m.was[v.have.Nodes[n]] = rows
		m.author(n).wrote = maps.Clone(rows)
	}
	for p, acks := range of.acks {
		for _, w := range acks { // who wrote them may not have them any more
			m.author(w.at.Incarnation.Node).lost = true
		}
		m.acks[p] = slices.DeleteFunc(slices.Clone(acks), func(w written) bool { return !v.covers(w.at) && w.at != v.shared[p].at })
	}
	m.aside, m.unheard = maps.Clone(of.aside), maps.Clone(of.unheard)
	m.forgot, m.damaged, m.mistakes = slices.Clone(of.forgot), of.damaged, of.mistakes
	return m
}

package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/region/report"
)

// Times of the report path.
const (
	pathEvery  = 250 * time.Millisecond // cores are ticked so often
	tokenEvery = 8                      // of those ticks
	readyAfter = 3 * time.Second        // of a start
)

// reporter runs the report core of one start of a region node. Every region node is a gateway
// here. Each row of the owned table stands for a machine whose app is the row's id.
type reporter struct {
	proc  *process
	core  *report.Core
	began time.Duration
	ticks int
	links []*subscription // by global node; nil: none

	excusedUntil time.Duration // on a stage: until then it counts as ready although it is behind
	counted      report.Counts
	countedAt    uint64 // changes of the replica at that count
}

// startReports starts the report core of a region node, or the directories of a global node.
func (p *process) startReports() {
	n := len(p.fleet.globals)
	if n == 0 {
		return
	}
	if p.Cluster == "global" {
		for _, r := range p.shards {
			r.directory = newDirectory(r)
		}
		return
	}
	p.reporter = &reporter{
		proc: p, began: p.World.Now(), links: make([]*subscription, n),
		core: report.New(report.Config{
			Fleet: fleetName, Region: fleet.Region(p.Cluster), Node: fleet.Worker(p.Name), Boot: p.shards[0].Store.Incarnation().Boot, Generation: generationOf(p.Generation), Globals: n,
		}),
	}
	p.reporter.tick()
}

func (o *reporter) now() instant.Instant {
	return instant.Of(o.proc.Wall(), o.proc.World.Now())
}

// tick takes news from the global nodes, feeds the core with the region's state, and sends its
// messages.
func (o *reporter) tick() {
	o.ticks++
	if r := o.proc.shards[0]; o.proc.fleet.stage != nil && r.Begun() && len(r.Behind()) == 0 {
		o.excusedUntil = o.proc.World.Now() + readyAfter // under steady writes a node is often behind for a moment
	}
	for i := range o.links {
		o.follow(i)
	}
	o.look()
	o.flush()
	o.proc.World.After(pathEvery, o.proc.Life, o.tick)
}

// follow keeps the session with a global node, and asks it for changes and tokens.
func (o *reporter) follow(i int) {
	s := o.links[i]
	if s != nil && s.Broken() {
		s = nil
		o.core.Step(o.now(), report.Connected{Global: i})
	}
	if s == nil {
		if s = o.proc.fleet.globals[i].subscribe(string(o.proc.Name), o.proc.Life, o.proc.Cluster); s != nil {
			o.core.Step(o.now(), report.Connected{Global: i, Up: true})
		}
	}
	if o.links[i] = s; s == nil {
		return
	}
	s.changes(func(entries []directory.Entry, first bool, confirmed []fleet.Worker) {
		in := report.GlobalRows{Global: i, Full: first, Last: true, Confirmed: confirmed}
		for _, e := range entries {
			if e.Presence != nil {
				in.Presence = append(in.Presence, *e.Presence)
			}
			if e.Region != nil {
				in.Region = e.Region
			}
		}
		o.hear(in)
	})
	if o.ticks%tokenEvery == 0 {
		s.Send(false, func() {
			token := uint64(s.directory.now().Mono)
			s.Send(true, func() { o.hear(report.Token{Global: i, Token: token}) })
		})
	}
}

// ready reports whether this node has everything that others had. Otherwise rows may be missing.
func (o *reporter) ready() bool {
	r := o.proc.shards[0]
	now := o.proc.World.Now()
	return now >= o.began+readyAfter && !r.lacking && r.Begun() && (now < o.excusedUntil || len(r.Behind()) == 0)
}

// look feeds the core with the region's machines and the nodes that can report.
func (o *reporter) look() {
	m := report.Members{Fit: o.ready()}
	for _, p := range o.proc.fleet.all {
		ready := p == o.proc && m.Fit || p != o.proc && p.Up() && o.proc.Connected(p.Process) && p.reporter.ready()
		if ready {
			m.Candidates = append(m.Candidates, fleet.Worker(p.Name))
		}
		if ready || p.fleet.stage != nil && p.Cluster == o.proc.Cluster { // routers of a stage must find all gateways, as real ones do
			m.Gateways = append(m.Gateways, appreport.Gateway{Node: fleet.Worker(p.Name), Address: string(p.Name) + ":1"})
		}
	}
	// A node that becomes ready needs the counts first. One that stops being ready must lose its role
	// first.
	steps := []report.Input{m, o.counts()}
	if m.Fit {
		slices.Reverse(steps)
	}
	for _, in := range steps {
		o.core.Step(o.now(), in)
	}
}

// counts returns the number of machines of each app. It counts again only after an event at the
// store, unless rows may vanish silently.
func (o *reporter) counts() report.Counts {
	if r := o.proc.shards[0]; o.countedAt != r.changes || r.fleet.damage && r.fleet.stage == nil {
		n := o.machines()
		o.counted, o.countedAt = report.Counts{}, r.changes
		for _, app := range slices.Sorted(maps.Keys(n)) {
			o.counted = append(o.counted, report.Count{App: app, Claims: n[app]})
		}
	}
	return o.counted
}

// machines counts the machines of the region, by app.
func (o *reporter) machines() map[fleet.App]int {
	n := map[fleet.App]int{}
	o.proc.shards[0].scan(owned, func(row store.Row, _ record.Position) { n[fleet.App(row[1].Data)]++ })
	if h := o.proc.host; h != nil {
		for _, rows := range h.rows() {
			for _, c := range rows {
				if c.IsClaim() {
					n[c.App]++
				}
			}
		}
	}
	return n
}

// scan calls fn for each row that a table shows, with the position of its changeset.
func (r *replica) scan(table string, fn func(store.Row, record.Position)) {
	snap, err := r.Store.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	must(snap.Scan(table, nil, func(row store.Row, at record.Position, _ int64) error {
		fn(row, at)
		return nil
	}))
}

func (r *replica) withheld() []store.Withheld {
	snap, err := r.Store.Snapshot(context.Background())
	must(err)
	defer func() { must(snap.Close()) }()
	held, err := snap.Withheld()
	must(err)
	return held
}

// hear passes a message of a global node to the core.
func (o *reporter) hear(in report.Input) {
	if o.proc.fleet.stage != nil {
		o.proc.World.Note("hears", o.proc.shards[0].ID(), textOf(in))
	}
	if token, ok := in.(report.Token); ok {
		if !o.ready() {
			return
		}
		o.look()
		token.Withheld = uint64(len(o.proc.shards[0].withheld()))
		in = token
	}
	o.core.Step(o.now(), in)
	o.flush()
}

// flush sends the messages of the core.
func (o *reporter) flush() {
	for _, m := range o.core.Ready() {
		o.proc.World.Note("report", o.proc.shards[0].ID(), fmt.Append(nil, m.Global, m.Presence, m.Region, m.Confirmation))
		o.send(m)
	}
}

// send sends a message to its global node, if there is a session with it.
func (o *reporter) send(m report.Message) {
	s := o.links[m.Global]
	if s == nil {
		return
	}
	s.Send(false, func() {
		if stage := o.proc.fleet.stage; stage != nil {
			stage.arrive(o, m, s)
		} else {
			s.directory.judge(o, m, s.Session)
		}
	})
}

package diagnosis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

const (
	tick         = 5 * time.Second
	suspectAfter = 5 * time.Second  // of silence
	deadAfter    = 10 * time.Second // of silence
	window       = 10 * time.Minute // of crashes and deaths
)

// condition is what the faults do to one process at one time.
type condition struct {
	killed, stopped, hostDead bool
	noUDP, noTCP              bool // noTCP: from the observer
	noGlobal                  bool // it reaches no global node
	mute                      bool // its status hangs

	diskFull, diskLow, slowDisk     bool
	expired, unusable, lacksAddress bool
	expiresAt                       time.Time // zero for a date far away
	clockAhead                      time.Duration
	notReady                        bool
	alarms                          alarm.Findings
}

// process is one process of the model.
type process struct {
	role, region, name, address     string
	gateway, firewalled, shortLived bool
	home                            string     // the router that an edge prefers
	cluster                         []*process // those of its role and region, itself included

	condition
	takenOut bool
	running  bool
	crashed  bool // its last run has ended without a clean stop
	started  time.Time
	crashes  []time.Time

	heardAt map[*process]time.Time // when it last heard each peer
	sawStop map[*process]bool
	deaths  map[*process][]time.Time

	follows    *process  // an edge's router, or a router's global node
	followedAt time.Time // when a router last had one
}

func (p *process) path() string   { return alarm.NodePath(p.region, p.name) }
func (p *process) connects() bool { return p.running && !p.expired }
func (p *process) gossips() bool  { return p.connects() && !p.noUDP }
func (p *process) isNode() bool   { return p.role == alarm.RoleRegion || p.role == alarm.RoleGlobal }

// world is the model of a fleet. Its first router is the observer.
type world struct {
	now        time.Time
	all        []*process
	observer   *process
	regions    []string
	reportedAt map[string]time.Time // by region
	faults     []*fault

	callerExpires bool
	departed      func(edge *process, goodbye bool) // from the observer
}

func newWorld(rng *rand.Rand) *world {
	w := &world{now: time.Unix(1_800_000_000, 0), reportedAt: map[string]time.Time{}, regions: []string{"ams", "iad"}}
	add := func(p *process) {
		p.address = fmt.Sprintf("%s.%s.%s:1", p.name, p.region, p.role)
		p.running, p.started = true, w.now.Add(-time.Hour)
		p.heardAt, p.sawStop, p.deaths = map[*process]time.Time{}, map[*process]bool{}, map[*process][]time.Time{}
		w.all = append(w.all, p)
	}
	for i, size := range []int{3, 4 + rng.IntN(3)} {
		firewall, gateways := rng.IntN(3) == 0, 1+rng.IntN(3)
		for n := range size {
			add(&process{role: alarm.RoleRegion, region: w.regions[i], name: fmt.Sprint("w", n+1), gateway: n < gateways, firewalled: firewall && n >= gateways})
		}
	}
	for _, name := range []string{"g1", "g2", "g3"} {
		add(&process{role: alarm.RoleGlobal, name: name})
	}
	add(&process{role: alarm.RoleRouter, name: "r1"})
	w.observer = w.all[len(w.all)-1]
	add(&process{role: alarm.RoleRouter, name: "r2"})
	add(&process{role: alarm.RoleEdge, name: "e1", home: "r1"})
	add(&process{role: alarm.RoleEdge, name: "e2", home: "r2"})
	add(&process{role: alarm.RoleEdge, name: "proxy", home: []string{"r1", "r2"}[rng.IntN(2)], shortLived: true})
	for _, p := range w.all {
		p.cluster = w.pick(func(o *process) bool { return o.role == p.role && o.region == p.region })
	}
	return w
}

// pick returns the processes that are part of the fleet and pass a test.
func (w *world) pick(keep func(*process) bool) []*process {
	out := make([]*process, 0, 6)
	for _, p := range w.all {
		if !p.takenOut && keep(p) {
			out = append(out, p)
		}
	}
	return out
}

func (w *world) ofRole(role string) []*process {
	return w.pick(func(p *process) bool { return p.role == role })
}

func (w *world) inRegion(region string) []*process {
	return w.pick(func(p *process) bool { return p.region == region })
}

func (w *world) peers(p *process) []*process {
	return slices.DeleteFunc(slices.Clone(p.cluster), func(o *process) bool { return o == p || o.takenOut })
}

// step advances the model by one tick.
func (w *world) step() {
	w.now, w.callerExpires = w.now.Add(tick), false
	for _, p := range w.all {
		p.condition = condition{killed: p.takenOut}
	}
	for _, f := range w.faults {
		f.apply(w, f)
	}
	for _, p := range w.all {
		p.expired = !p.expiresAt.IsZero() && w.now.After(p.expiresAt)
		w.startOrEnd(p)
	}
	for _, p := range w.all {
		switch {
		case p.isNode():
			w.gossip(p)
		case p.role == alarm.RoleRouter:
			w.followGlobal(p)
		default:
			w.followRouter(p)
		}
	}
	for _, region := range w.regions {
		reports := func(p *process) bool {
			return p.gateway && p.connects() && !p.noGlobal && w.isReady(p) && slices.ContainsFunc(w.ofRole(alarm.RoleGlobal), w.serves)
		}
		if slices.ContainsFunc(w.inRegion(region), reports) {
			w.reportedAt[region] = w.now
		}
	}
}

func (w *world) startOrEnd(p *process) {
	runs := !p.killed && !p.stopped && !p.hostDead
	switch {
	case p.running && !runs:
		p.crashed = !p.stopped
		for _, o := range w.peers(p) {
			o.sawStop[p] = p.stopped && !p.noUDP && o.gossips()
		}
	case !p.running && runs:
		p.started, p.followedAt, p.deaths = w.now, time.Time{}, map[*process][]time.Time{}
		if clear(p.heardAt); p.crashed {
			p.crashes = append(p.crashes, w.now)
		}
	}
	p.running = runs
}

func (w *world) gossip(p *process) {
	for _, o := range w.peers(p) {
		if p.gossips() && o.gossips() {
			p.heardAt[o], p.sawStop[o] = w.now, false
		} else if p.running && !p.sawStop[o] && w.now.Sub(p.heardAt[o]) == deadAfter {
			p.deaths[o] = append(p.deaths[o], w.now)
		}
	}
}

// stateOf returns the state of a peer as a node sees it.
func (w *world) stateOf(p, peer *process) string {
	switch silence := w.now.Sub(p.heardAt[peer]); {
	case p.sawStop[peer]:
		return "stopped"
	case silence < suspectAfter:
		return alarm.Alive
	case silence < deadAfter:
		return alarm.Suspected
	}
	return alarm.Dead
}

// heard returns how many peers a node hears, and how many it has.
func (w *world) heard(p *process) (heard, peers int) {
	for _, o := range p.cluster {
		if o == p || o.takenOut {
			continue
		}
		peers++
		if w.stateOf(p, o) == alarm.Alive {
			heard++
		}
	}
	return heard, peers
}

func (w *world) isReady(p *process) bool {
	heard, peers := w.heard(p)
	return !p.notReady && !p.diskFull && (p.role != alarm.RoleRegion || 2*(heard+1) > peers+1)
}

func (w *world) serves(global *process) bool { return global.connects() && w.isReady(global) }

func (w *world) followGlobal(router *process) {
	usable := w.pick(func(g *process) bool {
		return g.role == alarm.RoleGlobal && w.serves(g) && router.connects() && !router.noGlobal && !(g.noTCP && router == w.observer)
	})
	if len(usable) == 0 {
		router.follows = nil
		return
	}
	if router.followedAt = w.now; !slices.Contains(usable, router.follows) {
		router.follows = usable[0]
	}
}

// followRouter keeps an edge at its router. One that has lost it needs a tick to find another.
func (w *world) followRouter(edge *process) {
	usable := w.pick(func(r *process) bool { return r.role == alarm.RoleRouter && r.connects() && edge.connects() })
	switch {
	case edge.follows != nil && !slices.Contains(usable, edge.follows):
		if edge.follows == w.observer && w.observer.running {
			w.departed(edge, edge.stopped)
		}
		edge.follows = nil
	case edge.follows == nil && len(usable) > 0:
		edge.follows = usable[max(0, slices.IndexFunc(usable, func(r *process) bool { return r.name == edge.home }))]
	}
}

// recent counts the times within the window.
func (w *world) recent(times []time.Time) (n uint32) {
	for _, at := range times {
		if w.now.Sub(at) < window {
			n++
		}
	}
	return n
}

package diagnosis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// faultKind is one way in which a fleet breaks.
type faultKind struct {
	name  string
	named []alarm.Kind // one of these names it
	slow  bool         // it shows only when it has happened three times

	at    func(w *world, p *process) bool                           // where it can happen
	many  func(w *world, p *process) (hit []*process, place string) // what it hits from there; nil means p itself
	apply func(w *world, f *fault)
}

// fault is a fault that has begun.
type fault struct {
	faultKind
	hit    []*process
	places []string
	begun  time.Time
	seen   bool // an alarm has named it

	replaced bool // another alarm about contact has replaced that alarm
}

func (f *fault) String() string { return fmt.Sprint(f.name, " at ", f.places) }

// sets returns a fault that changes the condition of each process that it hits.
func sets(change func(*condition)) func(*world, *fault) {
	return func(_ *world, f *fault) {
		for _, p := range f.hit {
			change(&p.condition)
		}
	}
}

// repeats returns a fault that lasts for 20 s of every 35.
func repeats(change func(*condition)) func(*world, *fault) {
	return func(w *world, f *fault) {
		if w.now.Sub(f.begun)%(35*time.Second) >= 15*time.Second {
			sets(change)(w, f)
		}
	}
}

// expiresAfter returns a fault that gives a process a certificate with a short life.
func expiresAfter(life time.Duration) func(*world, *fault) {
	return func(_ *world, f *fault) { f.hit[0].expiresAt = f.begun.Add(life) }
}

func anywhere(*world, *process) bool         { return true }
func notObserver(w *world, p *process) bool  { return p != w.observer }
func atNode(_ *world, p *process) bool       { return p.isNode() }
func atRegionNode(_ *world, p *process) bool { return p.role == alarm.RoleRegion }
func atRole(role string) func(*world, *process) bool {
	return func(_ *world, p *process) bool { return p.role == role }
}

func wholeRegion(w *world, p *process) ([]*process, string) {
	return w.inRegion(p.region), "region " + p.region
}

func kinds(all ...alarm.Kind) []alarm.Kind { return all }

func raises(cause alarm.Cause, args alarm.Args) func(*world, *fault) {
	return sets(func(c *condition) { c.alarms.Raise(cause, args) })
}

var gone = kinds(alarm.NodeSilent, alarm.EdgeSilent)

var faultKinds = []faultKind{
	{name: "killed", named: gone, at: notObserver, apply: sets(func(c *condition) { c.killed = true })},
	{name: "stopped", named: gone, at: func(w *world, p *process) bool { return p != w.observer && !p.shortLived }, apply: sets(func(c *condition) { c.stopped = true })},
	{name: "host dead", named: gone, at: notObserver, apply: sets(func(c *condition) { c.hostDead = true })},
	{name: "UDP dropped", named: kinds(alarm.Alone), at: func(_ *world, p *process) bool { return p.isNode() && !p.firewalled }, apply: sets(func(c *condition) { c.noUDP = true })},
	{
		name: "TCP dropped", named: kinds(alarm.NodeUnreachable), apply: sets(func(c *condition) { c.noTCP = true }),
		at: func(w *world, p *process) bool { return p != w.observer && p.role != alarm.RoleEdge && !p.firewalled },
	},
	{
		name: "status hangs", named: kinds(alarm.NodeSilent, alarm.NodeUnreachable), apply: sets(func(c *condition) { c.mute = true }),
		at: func(w *world, p *process) bool { return p != w.observer && p.role != alarm.RoleEdge },
	},
	{name: "crash loop", named: kinds(alarm.Restarts), slow: true, at: notObserver, apply: repeats(func(c *condition) { c.killed = true })},
	{name: "flapping", named: kinds(alarm.Flapping), slow: true, at: atNode, apply: repeats(func(c *condition) { c.noUDP, c.noTCP = true, true })},

	{name: "disk full", named: kinds(alarm.Disk), at: anywhere, apply: sets(func(c *condition) { c.diskFull = true })},
	{name: "disk almost full", named: kinds(alarm.Disk), at: anywhere, apply: sets(func(c *condition) { c.diskLow = true })},
	{name: "slow fsync", named: kinds(alarm.SlowDisk), at: anywhere, apply: sets(func(c *condition) { c.slowDisk = true })},
	{name: "certificate expires", named: kinds(alarm.Certificate), at: anywhere, apply: expiresAfter(3 * day)},
	{name: "certificate expired", named: kinds(alarm.Certificate), at: anywhere, apply: expiresAfter(30 * time.Second)},
	{name: "certificate files unusable", named: kinds(alarm.BadCertificate), at: anywhere, apply: sets(func(c *condition) { c.unusable = true })},
	{name: "certificate lacks the address", named: kinds(alarm.BadCertificate), at: anywhere, apply: sets(func(c *condition) { c.lacksAddress = true })},
	{name: "clock ahead", named: kinds(alarm.Clock), at: notObserver, apply: sets(func(c *condition) { c.clockAhead = time.Minute })},
	{name: "not ready", named: kinds(alarm.NodeUnready), at: func(_ *world, p *process) bool { return p.role != alarm.RoleRouter }, apply: sets(func(c *condition) { c.notReady = true })},
	{name: "kill switch", named: kinds(alarm.Switches), at: atNode, apply: raises(alarm.SwitchesOn, alarm.Args{"switches": "deny_node"})},
	{name: "records withheld", named: kinds(alarm.Withheld), at: atRegionNode, apply: raises(alarm.RecordsWithheld, alarm.Args{"count": "3"})},
	{name: "template fails", named: kinds(alarm.Template), at: atRole(alarm.RoleEdge), apply: sets(func(c *condition) { c.alarms.Add(alarm.Template, "bad file") })},
	{name: "router cut from global", named: kinds(alarm.GlobalSilent), at: atRole(alarm.RoleRouter), apply: sets(func(c *condition) { c.noGlobal = true })},

	{name: "region down", named: kinds(alarm.RegionSilent), at: atRegionNode, many: wholeRegion, apply: sets(func(c *condition) { c.killed = true })},
	{name: "region without power", named: kinds(alarm.RegionSilent), at: atRegionNode, many: wholeRegion, apply: sets(func(c *condition) { c.hostDead = true })},
	{name: "region cut from the router", named: kinds(alarm.RegionSilent), at: atRegionNode, many: wholeRegion, apply: sets(func(c *condition) { c.noTCP = true })},
	{name: "region cut from global", named: kinds(alarm.RegionUnreported), at: atRegionNode, many: wholeRegion, apply: sets(func(c *condition) { c.noGlobal = true })},
	{
		name: "all but one node down", named: kinds(alarm.NodeSilent), at: atNode, apply: sets(func(c *condition) { c.killed = true }),
		many: func(w *world, p *process) ([]*process, string) { return w.peers(p), "" },
	},
	{
		name: "all global nodes down", named: kinds(alarm.GlobalSilent), at: atRole(alarm.RoleGlobal), apply: sets(func(c *condition) { c.killed = true }),
		many: func(w *world, _ *process) ([]*process, string) { return w.ofRole(alarm.RoleGlobal), "" },
	},
	{
		name: "a caller's certificate expires", named: kinds(alarm.Certificate), at: anywhere, apply: func(w *world, _ *fault) { w.callerExpires = true },
		many: func(*world, *process) ([]*process, string) { return nil, "client prometheus" },
	},
}

// drawFault returns a fault of any kind at any place.
func drawFault(rng *rand.Rand, w *world) *fault {
	f := &fault{faultKind: faultKinds[rng.IntN(len(faultKinds))], begun: w.now}
	candidates := w.pick(func(p *process) bool { return f.at(w, p) })
	if len(w.faults) > 0 && len(w.faults[0].hit) > 0 && rng.IntN(2) == 0 { // faults near each other are the hard case
		first := w.faults[0].hit[0]
		if near := slices.DeleteFunc(slices.Clone(candidates), func(p *process) bool { return p.role != first.role || p.region != first.region }); len(near) > 0 {
			candidates = near
		}
	}
	f.hit = []*process{candidates[rng.IntN(len(candidates))]}
	place := ""
	if f.many != nil {
		f.hit, place = f.many(w, f.hit[0])
	}
	if place != "" {
		f.places = []string{place}
		return f
	}
	for _, p := range f.hit {
		f.places = append(f.places, p.path())
	}
	return f
}

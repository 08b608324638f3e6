package bordersim

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 150, "how many seeds")
	trace     = flag.Bool("trace-events", false, "print what happens")
)

// mustReach are the states without which a run is no evidence.
var mustReach = []string{
	"a row " + string(crashes), "a row " + string(hangs), "a row " + string(diesLater), "a row " + string(hangsOnUse),
	"a foreign proxy goes first", "a proxy follows a router at home", "a node is behind its proxy", "a deploy has waited", "a row is held",
}

// The simulation makes much garbage and keeps little, so fewer collections save time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}

func TestSeeds(t *testing.T) {
	reached := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		w, err := live(seed)
		if err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for state := range w.reached {
			reached[state]++
		}
	}
	for _, state := range slices.Sorted(maps.Keys(reached)) {
		t.Logf("%s: %d seeds", state, reached[state])
	}
	for _, state := range mustReach {
		if reached[state] == 0 && *seeds >= 150 {
			t.Errorf("never reached: %s", state)
		}
	}
}

func TestASeedTakesOneCourse(t *testing.T) {
	for seed := range uint64(10) {
		a, _ := live(seed)
		b, _ := live(seed)
		if a.Events() != b.Events() || !maps.Equal(a.reached, b.reached) {
			t.Errorf("seed %d: %d events and %v, then %d and %v", seed, a.Events(), a.reached, b.Events(), b.reached)
		}
	}
}

// live plays one seed: work and faults, a calm, and then the repair of the bad rows.
func live(seed uint64) (*world, error) {
	w := newWorld(seed)
	for _, r := range w.regions {
		for _, app := range apps {
			if r.runs(app) {
				r.start(app, harmless)
			}
		}
	}
	w.wait(6 * sec)
	faults, badRows := pick(w, 0, 10, 30, 50), pick(w, 0, 5, 20) // in percent
	for range 20 + w.rnd.IntN(60) {
		if w.rnd.IntN(100) < faults {
			w.fault()
		} else {
			w.work(badRows)
		}
		w.wait(pick(w, 0, 2*ms, 30*ms, 300*ms, sec, 3*sec))
	}
	w.wait(max(w.troubledUntil-w.Now(), 0) + 45*sec)
	w.calm()
	w.checkConverged("with bad rows", w.mayWait)
	w.repair()
	w.checkConverged("at the end", func(*proxy, *content) bool { return false })
	for _, r := range w.routers {
		if holds := r.hub.Holds(); len(holds) > 0 {
			w.failf("held at the end: %s has %v", r.name, holds)
		}
	}
	return w, w.Run(w.Now())
}

// calm waits until nothing has died or been broken for a while.
func (w *world) calm() {
	for limit := w.Now() + 10*time.Minute; w.Now() < min(w.troubledUntil+40*sec, limit) && !w.Failed(); {
		w.wait(5 * sec)
	}
}

// repair replaces the bad rows. An operator then releases the good ones that may wait.
func (w *world) repair() {
	for _, r := range w.regions {
		for _, app := range apps {
			for _, m := range r.machines(app) {
				if m.harm != harmless {
					w.reached["a row is held"] += len(w.routers[0].hub.Holds())
					r.put(m.row, m.port, harmless, m.asleep)
				}
			}
		}
	}
	w.wait(5 * sec)
	w.release()
	w.release() // a proxy reports a row that it withholds only once a router has sent it
}

func (w *world) release() {
	for _, c := range w.contents {
		if c.harm == harmless && (w.isCondemned(c) || w.lostTester[c.row.Topic]) {
			for _, r := range w.routers {
				r.hub.Release(fleet.Region(c.row.Region), c.row.Key)
			}
		}
	}
	w.wait(5 * sec)
}

func (w *world) fault() {
	d := pick(w, 100*ms, sec, 3*sec, 8*sec, 15*sec)
	if w.oneIn(30) {
		d = 45 * sec
	}
	w.troubledUntil = max(w.troubledUntil, w.Now()+d)
	p, r, region := pick(w, w.proxies...), pick(w, w.routers...), pick(w, w.regions[0], pick(w, w.regions...))
	switch n := w.rnd.IntN(12); {
	case n < 2:
		pick(w, region.nodes...).fallBehind(d)
	case n == 2:
		pick(w, region.nodes...).isolate(d)
	case n == 3:
		pick(w, region.nodes...).restart(d)
	case n == 4:
		for _, n := range region.nodes {
			pick(w, n.restart, n.isolate)(d)
		}
	case n == 5:
		r.crash(d)
	case n == 6:
		r.gateways[fleet.Region(region.name)].cut(d)
	case n == 7:
		pick(w, p.paths...).cut(d)
	case n < 10:
		p.cutHome(d)
	case p.life == nil:
	case n == 10:
		p.shutDown(d)
	default:
		p.die(p.hungBy, d)
	}
}

// work changes a machine, deploys, or sends a request.
func (w *world) work(badRows int) {
	h := harmless
	if w.rnd.IntN(100) < badRows {
		h = pick(w, crashes, hangs, diesLater, hangsOnUse)
	}
	r := pick(w, w.regions...)
	app := pick(w, everywhere, inFirst, inSecond)
	for !r.runs(app) {
		r = pick(w, w.regions...)
	}
	machines := r.machines(app)
	if len(machines) == 0 {
		r.start(app, h)
		return
	}
	m := pick(w, machines...)
	switch w.rnd.IntN(9) {
	case 0:
		r.start(app, h)
	case 1:
		r.end(m)
	case 2:
		r.put(m.row, m.port, h, m.asleep)
	case 3:
		r.put(m.row, w.number(), h, m.asleep) // a move
	case 4, 5:
		r.append(write{content: m.content, asleep: !m.asleep})
	case 6:
		old := w.regions[0].machines(hasty)
		w.regions[0].start(hasty, harmless)
		w.regions[0].end(old...)
	case 7:
		w.deployAndWait()
	default:
		if p := pick(w, w.proxies...); p.life != nil {
			p.serve(pick(w, apps...))
		}
	}
}

// deployAndWait ends the old machine once the proxies at home have survived the new one, as after 'wait --served'.
func (w *world) deployAndWait() {
	r := w.regions[0]
	if w.deploying || !slices.ContainsFunc(w.proxies, func(p *proxy) bool { return p.home == r && p.checks && p.mayLoad(patient) }) {
		return
	}
	w.deploying = true
	w.deployedAt = w.Now()
	old := r.machines(patient)
	c := r.start(patient, harmless)
	lacks := func(p *proxy) bool {
		if p.home != r || p.life == nil || !slices.Contains(p.watched, patient) {
			return p.home == r && p.life == nil
		}
		_, onTrial := p.core.Trials.Status(c.row)
		return onTrial || p.contentOf(c.row) != c
	}
	var poll func()
	poll = func() {
		if slices.ContainsFunc(w.proxies, lacks) {
			w.After(200*ms, nil, poll)
			return
		}
		w.After(100*ms, nil, func() { // stopping a machine takes that long
			w.reached["a deploy has waited"]++
			w.deploying = false
			r.end(old...)
		})
	}
	w.After(300*ms, nil, poll)
}

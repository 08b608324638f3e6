package canarysim

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	trace     = flag.Bool("trace-events", false, "print what happens")
	seeds     = flag.Uint64("seeds", 100, "how many seeds")
)

// mustReach are the states without which a run is no evidence.
var mustReach = []string{
	"an alarm", "an alarm ends", "an operator decides", "a bad row is tried again", "a proxy knows that an app waits",
	"a list has a held machine", "a late answer", "a failed check", "a bad row has no canary", "a watch resumes",
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	reached := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		w, err := live(seed, "")
		if err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for state, n := range w.reached {
			reached[state] += n
		}
	}
	for _, state := range mustReach {
		if t.Logf("%s: %d times", state, reached[state]); reached[state] == 0 && *seeds >= 100 {
			t.Errorf("never reached: %s", state)
		}
	}
}

func TestSeedsThatFoundAFault(t *testing.T) {
	t.Parallel()
	for fault, seeds := range map[string][]uint64{
		"a proxy called an app empty between two trials":             {623, 2688, 3143, 3206, 3568, 3881},
		"a canary lost a machine by a failed check while it resumed": {151, 3911},
		"a list without a machine ended between two trials":          {14473},
	} {
		for _, seed := range seeds {
			if _, err := live(seed, ""); err != nil {
				t.Errorf("%s: seed %d: %v", fault, seed, err)
			}
		}
	}
}

func TestASeedTakesOneCourse(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		a, _ := live(seed, "")
		b, _ := live(seed, "")
		if a.Events() != b.Events() || !maps.Equal(a.reached, b.reached) {
			t.Errorf("seed %d: %d events and %v, then %d and %v", seed, a.Events(), a.reached, b.Events(), b.reached)
		}
	}
}

func TestMutantsAreCaught(t *testing.T) {
	for _, m := range []mutant{noCanary, answersEarly, noWait, savesTrials, trustsFirstList, uncheckedCounts, dropsHeld} {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(2000) {
				if _, err := live(seed, m); err != nil {
					t.Logf("caught by seed %d: %v", seed, err)
					return
				}
			}
			t.Error("not caught")
		})
	}
}

// life is a random world and what happens in it.
type life struct {
	*world
	rnd        *rand.Rand
	apps       []string
	badWorkers int
	past       map[canary.Row]*value // the value before the newest
}

// live plays one seed: work and faults, a calm, and then the repair of everything. With homes, there
// is one region, and each proxy gets one of them.
func live(seed uint64, m mutant, homes ...string) (*world, error) {
	rnd := rand.New(rand.NewPCG(seed, 25))
	apps := []string{"a", "b", "c", "d"}[:1+rnd.IntN(4)]
	regions := 1 + rnd.IntN(2)
	if homes != nil {
		regions = 1
	}
	l := &life{
		world: newWorld(seed, regions, 1+rnd.IntN(2), apps, m), rnd: rnd, past: map[canary.Row]*value{},
		apps: apps, badWorkers: pick(rnd, 0, 1, 1, 1, 2, 4),
	}
	l.addProxies(homes)
	for range 20 + rnd.IntN(100) {
		l.act()
		_ = l.wait(pick(rnd, 0, 0, 100*time.Microsecond, 2*ms, 30*ms, 300*ms, 3*time.Second, 12*time.Second))
	}
	_ = l.wait(40 * time.Second)
	l.checkNews()
	l.repair()
	_ = l.wait(310 * time.Second) // the longest pause
	l.releaseByOperator()
	l.checkEnd()
	return l.world, l.wait(0)
}

func pick[T any](rnd *rand.Rand, of ...T) T { return of[rnd.IntN(len(of))] }

func (l *life) addProxies(homes []string) {
	usual, others := pick(l.rnd, hangs, crashes, fails), pick(l.rnd, nil, nil, []kind{observes, inspects, unchecked}, []kind{observes, reloads, stalls}, []kind{saysYes, stalls})
	for i := range 2 + l.rnd.IntN(12) {
		p := &proxy{
			name: fmt.Sprint("p", i), kind: pick(l.rnd, usual, usual, hangs, crashes, fails), firstRouter: l.rnd.IntN(2),
			delay: pick(l.rnd, 100*time.Microsecond, ms, 5*ms, 40*ms, 75*ms, 150*ms), restarts: pick(l.rnd, 0, time.Second, 5*time.Second),
			checkTime: pick(l.rnd, 0, 0, 0, ms, 20*ms, 20*ms, 400*ms),
		}
		if l.rnd.IntN(6) == 0 { // as the role edge
			p.reloadTime, p.patience = pick(l.rnd, 400*ms, 2*time.Second), canary.MaxPatience
		}
		if i < len(others) {
			p.kind = others[i]
		}
		p.allApps = l.rnd.IntN(4) == 0
		for _, app := range l.apps {
			if p.allApps || l.rnd.IntN(5) > 0 {
				p.apps = append(p.apps, app)
			}
		}
		if homes != nil {
			p.home = pick(l.rnd, homes...)
		}
		l.add(p)
	}
}

func (l *life) act() {
	p, r := pick(l.rnd, l.proxies...), pick(l.rnd, l.routers...)
	switch n := l.rnd.IntN(100); {
	case n < 72:
		l.change()
	case n < 74:
		p.losePower()
	case n < 77:
		p.replace(time.Second)
	case n < 80:
		p.restart(pick(l.rnd, 10*ms, time.Second, 20*time.Second))
	case n < 82: // a deploy
		every := pick(l.rnd, 5*ms, 300*ms, 2*time.Second)
		for i, p := range l.proxies {
			l.After(time.Duration(i)*every, nil, func() { p.restart(every) })
		}
	case n < 86 && p.conn != nil:
		p.lost(p.conn)
	case n < 90:
		p.toggle(pick(l.rnd, l.apps...))
	case n < 93:
		r.crash(pick(l.rnd, 10*ms, 3*time.Second))
	case n < 96:
		pick(l.rnd, l.regions...).reconnect(pick(l.rnd, 10*ms, 3*time.Second))
	case r.now != nil:
		l.decide(r.now, l.rnd.IntN(3) == 0)
	}
}

// change writes, ends or restores a machine.
func (l *life) change() {
	region, worker, app := l.rnd.IntN(len(l.regions)), l.rnd.IntN(4), pick(l.rnd, l.apps...)
	row := rowOf(region, fmt.Sprint("w", worker), app, fmt.Sprintf("m%d%d%s%d", region, worker, app, l.rnd.IntN(2)))
	before, past := l.newest[row], l.past[row]
	switch n := l.rnd.IntN(10); {
	case n == 0:
		l.set(row, nil)
	case n == 1 && before != nil && past != nil && past.spell == nil && past.born == before.born:
		l.set(row, past)
	default:
		l.write(row, region == 0 && worker < l.badWorkers && l.rnd.IntN(3) == 0)
	}
	l.past[row] = before
}

// decide is an operator, who denies or releases the oldest hold.
func (l *life) decide(r *routerLife, release bool) {
	holds := r.holds()
	if len(holds) == 0 {
		return
	}
	h := holds[0]
	l.reached["an operator decides"]++
	l.tracef("router %v: an operator decides about %v: release %v", r.started, h.Row, release)
	l.passedAt[h.Topic] = l.Now()
	if !release {
		r.hub.Canaries(func(c *canary.Core) { c.Deny(h.Region, h.Worker, h.ID) })
		for _, h := range r.holds() {
			if h.Denied && h.Machine != packed.None {
				l.valueOf(h.Machine.Unpack()).denied = true
			}
		}
		return
	}
	for _, v := range l.values {
		if v.row == h.Row && v.spell != nil {
			v.spell.excused = true
		}
	}
	r.hub.Canaries(func(c *canary.Core) { c.Release(h.Region, h.Worker, h.ID) })
}

// repair fixes the bad rows and the liars, and starts all proxies anew, with all apps.
func (l *life) repair() {
	for _, row := range sortedRows(l.newest) {
		if l.newest[row].spell != nil {
			l.write(row, false)
		}
	}
	hasPassed := func(v *value) bool { return v.spell != nil && (v.excused || v.spell.excused || v.spell.excusedAtHome) }
	if l.liars || slices.ContainsFunc(l.values, hasPassed) {
		l.switchOff(15 * time.Second) // a bad row has passed, so it hurts proxies before they can try its fix
	}
	for range 3 {
		_ = l.wait(15 * time.Second)
		for _, p := range l.proxies {
			if p.kind == stalls || p.kind == reloads || p.life == nil || p.hung || p.isHurt() || len(p.apps) < len(l.apps) {
				p.stop()
				p.kind, p.file, p.apps, p.restarts = fails, nil, slices.Clone(l.apps), 0
				p.start()
			}
		}
	}
}

// releaseByOperator is the operator whom the manual asks for if the proxies that got some rows cannot return
// under their names. The rows never go to the last canary of their home, and only a canary at home can
// give their second answer.
func (l *life) releaseByOperator() {
	for _, r := range l.routers {
		if r.now == nil {
			continue
		}
		for _, h := range r.now.holds() {
			canReturn := slices.ContainsFunc(l.proxies, func(p *proxy) bool { return slices.Contains(h.Proxies, p.name) })
			canaries := slices.DeleteFunc(slices.Clone(r.now.conns), func(c *conn) bool {
				return !c.watches(h.Row) || !c.proxy.isHonest()
			})
			atHome := slices.ContainsFunc(canaries, func(c *conn) bool { return c.proxy.home == string(h.Region) })
			isLast := atHome && len(canaries) == 1
			lacksAnswer := !atHome && h.AtHome
			if !h.Denied && len(h.Proxies) > 0 && !canReturn && (isLast || lacksAnswer) {
				r.now.hub.Canaries(func(c *canary.Core) { c.Release(h.Region, h.Worker, h.ID) })
				_ = l.wait(15 * time.Second)
			}
		}
	}
}

// switchOff switches the canaries of all routers off for some time.
func (l *life) switchOff(d time.Duration) {
	for _, off := range []bool{true, false} {
		_ = l.wait(d)
		for _, r := range l.routers {
			if r.now != nil {
				r.now.off = off
			}
		}
	}
}

package canarysim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

func TestSeedsWithHomes(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if err := liveAtHome(seed, ""); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// The seeds of TestSeeds hold their properties too in a region where only some proxies have a home.
func TestSeedsWithSomeHomes(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+(*seeds+1)/2; seed++ {
		if _, err := live(seed, "", "r0", "r0", ""); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestSeedsWithSomeHomesThatFoundAFault(t *testing.T) {
	t.Parallel()
	for fault, seed := range map[string]uint64{
		"a replacement was spared as the last proxy":            1169,
		"the loss of a proxy at home was forgotten":             1625,
		"a proxy that changed its router left a hold behind":    1141,
		"a canary that had the fix passed the bad row unloaded": 1116,
		"a late answer kept a newer row from foreign proxies":   299,
		"a machine did not return from a late trial":            249,
		"an ended denial took the fix back":                     1799087415,
		"the hold of a soak forgot the rows on trial":           1799500419,
		"a snapshot put a soaking row on trial again":           1800100116,
		"proxies at another router counted as taken down":       1800201827,
		"a second answer ended the trial of a later row":        1800300108,
		"a denial on its way took the previous version back":    1800301707,
		"a hung proxy of an earlier trial made a home wait":     1800500138,
	} {
		if _, err := live(seed, "", "r0", "r0", ""); err != nil {
			t.Errorf("%s: seed %d: %v", fault, seed, err)
		}
	}
}

func TestAProxyThatRestartsDuringAHoldGetsTheRowsOfTheOthers(t *testing.T) {
	if err := liveAtHome(545, ""); err != nil {
		t.Error(err)
	}
}

func TestSeedsWithSomeHomesThatReachALimit(t *testing.T) {
	for limit, seed := range map[string]uint64{
		"a skipped row counts as passed":                     1799087871,
		"a canary learns of a hold with the next verdict":    1799087751,
		"the last canary of a home waits for an operator":    1799700387,
		"no canary at home gives the second answer":          1800200920,
		"a router repeats an old end of a silent region":     1800301847,
		"a trial begins anew for a canary that is then lost": 1800500028,
		"a row is skipped in a trial that began anew":        1799300543,
		"a row is replaced during its check":                 1799300347,
		"a row that was held waits for the second answer":    1900400233,
		"a failed check of early rows shortens the pause":    1910200191,
		"a canary gives a machine back, and changes routers": 1910500124,
	} {
		if _, err := live(seed, "", "r0", "r0", ""); err != nil {
			t.Errorf("%s: seed %d: %v", limit, seed, err)
		}
	}
}

func TestARouterThatIgnoresHomesIsCaught(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		if liveAtHome(seed, ignoresHomes) != nil {
			return
		}
	}
	t.Error("not caught")
}

// homeLife is a random world in which region B is healthy, and anything may go wrong elsewhere.
type homeLife struct {
	*world
	rnd          *rand.Rand
	ofB, outside []*proxy
	guarded      bool // at each router, region A has proxies that only a bad row hurts
}

// liveAtHome plays one seed. B deploys, fails and restarts its proxies all the time.
func liveAtHome(seed uint64, m mutant) error {
	rnd := rand.New(rand.NewPCG(seed, 61))
	l := &homeLife{world: newHomeWorld(seed, 1+rnd.IntN(2), m), rnd: rnd, guarded: rnd.IntN(2) == 0}
	l.addProxies()
	_ = l.wait(23 * time.Second)
	bad := rowOf(0, "w", "web", "bad") // B does not load it
	if l.guarded {
		bad.App = pick(rnd, webA.App, jobA.App)
	}
	l.After(time.Duration(rnd.IntN(20_000))*ms, nil, func() { l.write(bad, true) })
	l.disturb()
	for range 20 {
		l.changeB()
	}
	return l.wait(0)
}

func (l *homeLife) addProxies() {
	add := func(letter byte, router int) *proxy {
		return &proxy{
			name: fmt.Sprintf("%c%d", letter, len(l.proxies)), home: homes[letter], firstRouter: router,
			kind: pick(l.rnd, hangs, crashes, fails), apps: slices.Clone(homeApps), allApps: l.rnd.IntN(2) == 0,
			delay: pick(l.rnd, ms, 5*ms, 40*ms), checkTime: pick(l.rnd, 0, ms, 20*ms),
		}
	}
	for range 1 + l.rnd.IntN(4) {
		p := add('b', l.rnd.IntN(2))
		p.kind = pick(l.rnd, p.kind, p.kind, p.kind, unchecked)
		l.ofB = append(l.ofB, l.add(p))
	}
	letters := []byte("acp")
	if l.guarded {
		letters = letters[1:]
		for i := range 2 + l.rnd.IntN(5) {
			p := add('a', i)
			p.restarts = pick(l.rnd, 0, time.Second, 5*time.Second)
			l.add(p)
		}
	}
	for range 1 + l.rnd.IntN(6) {
		p := add(pick(l.rnd, letters...), l.rnd.IntN(2))
		asEdge(pick(l.rnd, 0, 400*ms, 3*time.Second))(p)
		l.outside = append(l.outside, l.add(p))
	}
}

// disturb keeps causing churn and faults outside B.
func (l *homeLife) disturb() {
	switch p := pick(l.rnd, l.outside...); l.rnd.IntN(40) {
	case 0:
		p.losePower()
	case 1, 2:
		p.restart(pick(l.rnd, 10*ms, 3*time.Second))
	case 3, 4:
		if p.bad == 0 { // or a running check would approve the bad row
			p.kind = pick(l.rnd, stalls, reloads, hangs)
		}
	default:
		l.write(pick(l.rnd, webA, jobA, logA, logC), false)
	}
	l.After(pick(l.rnd, 2*ms, 30*ms, 300*ms, time.Second), nil, l.disturb)
}

// changeB changes a row of B, and holds two properties.
//
// Contained: a bad row of A hurts no proxy of B.
// Prompt: each running proxy of B has the change within a second.
func (l *homeLife) changeB() {
	var away *proxy
	if l.rnd.IntN(4) == 0 {
		away = pick(l.rnd, l.ofB...)
		l.After(time.Duration(l.rnd.IntN(200))*ms, nil, away.shutDown)
	}
	row := pick(l.rnd, webB, apiB)
	fails := row == apiB && l.newest[row].machine.GetRoutable() && l.rnd.IntN(3) == 0
	if fails {
		l.failChecks(row)
	} else {
		l.write(row, false)
	}
	_ = l.wait(time.Second)
	for _, p := range l.ofB {
		if p != away {
			l.checkHome(p, row)
		}
	}
	if away != nil {
		away.start()
	}
	_ = l.wait(pick(l.rnd, 500*ms, 3*time.Second))
}

func (l *homeLife) checkHome(p *proxy, row canary.Row) {
	want := l.newest[row]
	if !want.machine.GetRoutable() {
		want = nil
	}
	switch {
	case p.isLost():
		l.failf("contained: a bad row of A has hurt %s", p.name)
	case p.has[row] != want:
		l.failf("prompt: after a second, %s has %v of %v", p.name, p.has[row], row)
	}
}

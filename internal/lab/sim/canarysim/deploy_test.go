package canarysim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

const noWeight = `{"firebreak":{"weight":0}}`

func starting(m *regionv1.Machine) {
	m.State = regionv1.MachineState_MACHINE_STATE_STARTING
	m.Routable = false
}

func stopping(m *regionv1.Machine) {
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
}

func failing(m *regionv1.Machine) {
	m.Health = regionv1.HealthStatus_HEALTH_STATUS_FAILING
	m.Routable = false
}

func rebooted(m *regionv1.Machine) {
	stopping(m)
	m.Metadata = `{"firebreak":{"boot_over":true}}`
}

func weightless(m *regionv1.Machine) { m.Metadata = noWeight }

// setEdited publishes a variant of a value.
func (w *world) setEdited(v value, edit func(*regionv1.Machine)) {
	v.machine = proto.CloneOf(v.machine)
	edit(v.machine)
	w.set(v.row, &v)
}

// rollout replaces the only machine of an app in region B, again and again.
type rollout struct {
	first, last func(*regionv1.Machine) // a machine's state before and after it serves; nil for none
	overlap     func() time.Duration    // for which both machines serve
	pause       func() time.Duration    // after each other step
}

func (r rollout) play(w *world, old canary.Row) error {
	w.served = old.Topic
	for i := range 8 {
		next := w.newValue(rowOf(1, "w", string(old.App), fmt.Sprint("m", i)))
		if r.first != nil {
			w.setEdited(*next, r.first)
			_ = w.wait(r.pause())
		}
		w.set(next.row, next)
		_ = w.wait(r.overlap())
		if r.last != nil {
			w.setEdited(*w.newest[old], r.last)
			_ = w.wait(r.pause())
		}
		w.set(old, nil)
		_ = w.wait(r.pause())
		old = next.row
	}
	_ = w.wait(20 * time.Second) // for two trials; each may wait for a foreign check, and a check takes up to 4 s
	for _, p := range w.proxies {
		if has := p.byApp[string(old.App)]; p.home == string(old.Region) && !slices.Equal(has, []*value{w.newest[old]}) {
			w.failf("after the deploys, %s has %v", p.name, has)
		}
	}
	return w.wait(0)
}

// checkServed holds the property Served: while all proxies work, and a region always has a machine
// of an app that takes traffic, each proxy always knows of one.
func (p *proxy) checkServed(name string, app *core.App) {
	t := p.world.served
	if name != string(t.App) {
		return
	}
	for _, e := range slices.Concat(app.Endpoints, app.Candidates) {
		if e.Region == string(t.Region) && !e.Failing && string(e.Metadata) != noWeight {
			return
		}
	}
	if !p.isOutrun(t) {
		p.world.failf("served: %s has no machine of %v", p.name, t)
	}
}

// isOutrun reports whether machines have ended before their trial did, and the proxy loses none that
// still exists. The manual names that as a limit.
func (p *proxy) isOutrun(t canary.Topic) bool {
	w := p.world
	exists := func(v *value) bool { return v.row.Topic == t && w.newest[v.row] != nil }
	return w.outrun && !slices.ContainsFunc(p.byApp[string(t.App)], exists)
}

// noteOutrun must be called after a router has got an answer. It records whether the served app is held because
// a canary has skipped its rows.
func (l *routerLife) noteOutrun(skipped []string) {
	w := l.world
	isServed := func(h canary.Hold) bool { return h.Topic == w.served }
	if slices.Contains(skipped, string(w.served.App)) && slices.ContainsFunc(l.holds(), isServed) {
		w.outrun = true
	}
}

func TestSeedsWhoseDeploysOutrunTheirTrials(t *testing.T) {
	for _, seed := range []uint64{1900200006, 1900600342, 1911000463, 1911600334} {
		if err := liveWithDeploys(seed); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

func TestADeployNeverEmptiesAPool(t *testing.T) {
	always := func(d time.Duration) func() time.Duration { return func() time.Duration { return d } }
	quick := rollout{first: starting, overlap: always(20 * ms), pause: always(200 * ms)}
	for _, c := range []struct {
		name, proxies string
		reload        time.Duration
		rollout
	}{
		{"one edge and quick deploys", "b1", time.Second, quick},
		{"two edges with slow checks", "b1 b2", 1500 * ms, rollout{overlap: always(300 * ms), pause: always(3 * time.Second)}},
		{"a machine ends during its own trial", "p1 p2", time.Second, quick},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := beginHomes(t, fails, c.proxies, asEdge(c.reload))
			if err := c.play(h.world, webB); err != nil {
				t.Error(err)
			}
		})
	}
}

// replaceWebB starts a replacement, which serves after a pause. Then webB gets its last state.
func (w *world) replaceWebB(pause time.Duration, last func(*regionv1.Machine)) {
	next := w.newValue(rowOf(1, "w", "web", "new"))
	w.setEdited(*next, starting)
	_ = w.wait(pause)
	w.set(next.row, next)
	w.setEdited(*w.newest[webB], last)
}

func TestAStoppingMachineServesUntilALateCanaryHasItsReplacement(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			pause := func() time.Duration { return pick(rnd, 0, 300*ms, time.Second, 6*time.Second) }
			h := beginHomes(t, fails, pick(rnd, "b1", "b1 b2", "b1 b2 b3", "b1 b2 b3 b4", "b1 a1 p1"), asEdge(time.Second))
			others := []canary.Row{apiB, webA, jobA}[rnd.IntN(4):]
			longest := 9 * time.Second // after 10 s, a third proxy takes the trial over
			if len(others) > 0 {       // a busy canary answers after two reloads
				longest = 7 * time.Second
			}
			for _, p := range h.proxies {
				p.reloadTime = pick(rnd, 6*time.Second, longest)
			}
			h.served = webB.Topic
			for _, other := range others {
				h.write(other, false)
				h.after(pause())
			}
			h.replaceWebB(pause(), stopping)
			h.after(time.Minute).want("proxies with the old machine", len(h.names(hasWebB)), 0)
		})
	}
}

func TestAStoppingMachineServesWhileAllCanariesAreLateWithOtherApps(t *testing.T) {
	h := beginHomes(t, fails, "b1 b2 b3", asEdge(time.Second))
	for _, p := range h.proxies {
		p.reloadTime = 9 * time.Second
	}
	h.served = webB.Topic
	for _, other := range []canary.Row{apiB, rowOf(1, "w", "job", "new"), rowOf(1, "w", "log", "new")} {
		h.write(other, false)
		h.after(300 * ms)
	}
	h.after(5*time.Second).replaceWebB(0, stopping)
	h.after(time.Minute).want("proxies with the old machine", len(h.names(hasWebB)), 0)
}

func TestAHungCanaryDelaysAWithdrawalOnlyForAWhile(t *testing.T) {
	for name, c := range map[string]struct {
		last   func(*regionv1.Machine)
		within time.Duration
	}{
		"failing":  {failing, 5300 * ms},
		"rebooted": {rebooted, 10 * ms},
		"stopping": {stopping, 15300 * ms},
	} {
		h := beginHomes(t, fails, "b1 b2", asEdge(time.Second))
		for _, p := range h.proxies {
			p.reloadTime = time.Minute
		}
		h.replaceWebB(time.Second, c.last)
		h.after(c.within).want("proxies with the "+name+" machine", len(h.names(hasWebB)), 0)
	}
}

func hasWebB(p *proxy) bool { return p.has[webB] != nil }

func TestSeedsWithDeploys(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if err := liveWithDeploys(seed); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// liveWithDeploys plays one seed. All proxies work, and other regions change all the time.
func liveWithDeploys(seed uint64) error {
	rnd := rand.New(rand.NewPCG(seed, 62))
	w := newHomeWorld(seed, 1+rnd.IntN(2), "")
	letters := "bbbb"[rnd.IntN(4):] + pick(rnd, "", "a", "p", "aacp")
	for i, letter := range []byte(letters) {
		w.add(&proxy{
			name: fmt.Sprintf("%c%d", letter, i), home: homes[letter], firstRouter: rnd.IntN(2),
			kind: pick(rnd, fails, fails, unchecked), apps: slices.Clone(homeApps), allApps: rnd.IntN(2) == 0,
			delay: pick(rnd, ms, 5*ms, 40*ms), checkTime: pick(rnd, 0, 20*ms, time.Second),
			reloadTime: pick(rnd, 0, 400*ms, 1500*ms, 3*time.Second), patience: canary.MaxPatience,
		})
	}
	_ = w.wait(23 * time.Second)
	pause := func() time.Duration { return pick(rnd, 0, 20*ms, 200*ms, 300*ms, time.Second, 3*time.Second) }
	var churn func()
	churn = func() {
		w.write(pick(rnd, webA, jobA, logC), false)
		w.After(pause(), nil, churn)
	}
	if rnd.IntN(3) > 0 {
		churn()
	}
	r := rollout{
		first: pick(rnd, nil, starting, failing, weightless), last: pick(rnd, nil, stopping, failing, weightless),
		overlap: pause, pause: pause,
	}
	return r.play(w, pick(rnd, webB, apiB))
}

func TestAFailureWithoutAReplacementWaitsForNoCheck(t *testing.T) {
	for _, proxies := range []string{"b1", "b1 b2", "b1 b2 b3 b4"} {
		h := beginHomes(t, fails, proxies, asEdge(4*time.Second))
		h.setEdited(*h.newValue(rowOf(1, "w", "web", "new")), starting)
		h.after(300 * ms).failChecks(webB)
		h.after(time.Second).want("proxies with the failed machine", len(h.names(hasWebB)), 0)
	}
}

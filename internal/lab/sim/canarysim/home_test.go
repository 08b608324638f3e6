package canarysim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// The regions A, B and C are r0, r1 and r2. The app web runs in all, job in A, api in B, and log in
// A and C.
var (
	homeApps = []string{"api", "job", "log", "web"}
	homes    = map[byte]string{'a': "r0", 'b': "r1", 'c': "r2"} // by the first letter of a proxy
	webA     = rowOf(0, "w", "web", "webA")
	jobA     = rowOf(0, "w", "job", "jobA")
	logA     = rowOf(0, "w", "log", "logA")
	webB     = rowOf(1, "w", "web", "webB")
	apiB     = rowOf(1, "w", "api", "apiB")
	webC     = rowOf(2, "w", "web", "webC")
	logC     = rowOf(2, "w", "log", "logC")
)

func newHomeWorld(seed uint64, routers int, m mutant) *world {
	w := newWorld(seed, 3, routers, homeApps, m)
	for _, row := range []canary.Row{webA, jobA, logA, webB, apiB, webC, logC} {
		w.write(row, false)
	}
	return w
}

// beginHomes begins a history with the named proxies, the quickest first. Each option is applied to each proxy.
func beginHomes(t *testing.T, k kind, names string, options ...func(*proxy)) *history {
	h := &history{newHomeWorld(1, 1, ""), t}
	for i, name := range strings.Fields(names) {
		p := &proxy{name: name, kind: k, home: homes[name[0]], apps: slices.Clone(homeApps), delay: time.Duration(2*i+2) * ms}
		for _, option := range options {
			option(p)
		}
		h.add(p)
	}
	return h.after(23 * time.Second) // between two pings
}

func only(name string, option func(*proxy)) func(*proxy) {
	return func(p *proxy) {
		if strings.HasPrefix(p.name, name) {
			option(p)
		}
	}
}

func (h *history) wantAt(row canary.Row, names ...string) *history {
	h.t.Helper()
	h.want(fmt.Sprint("working proxies with the newest ", row), h.names(func(p *proxy) bool { return !p.isLost() && p.has[row] == h.newest[row] }), names)
	return h
}

func TestWhatABadRowCostsWithHomes(t *testing.T) {
	for _, c := range []struct {
		name, proxies string
		row           canary.Row
		lost          string
	}{
		{"its home goes first, and keeps its last proxy", "b1 b2 a1 a2 a3", jobA, "a1 a2"},
		{"one of two stays", "b1 b2 a1 a2", jobA, "a1"},
		{"the only proxy at home is the only loss", "b1 b2 a1", jobA, "a1"},
		{"a proxy that does not load it cannot approve it", "b1 a1 a2", webA, "a1"},
		{"nor for proxies without a home", "b1 p1 p2", webA, "p1 p2"},
		{"those go before foreign ones", "b1 b2 b3 p1 p2", jobA, "p1 p2"},
		{"and after those at home", "p1 b1 a1 a2", jobA, "p1 a1"},
		{"a region without proxies costs two foreign ones", "b1 b2 b3 b4 b5", jobA, "b1 b2"},
		{"but not the last of a home", "b1 b2", jobA, "b1"},
	} {
		for _, k := range []kind{hangs, crashes} {
			t.Run(c.name+"/"+string(k), func(t *testing.T) {
				h := beginHomes(t, k, c.proxies)
				h.write(c.row, true)
				h.after(3 * time.Minute).wantLost(strings.Fields(c.lost)...)
				h.want("holds", len(h.router().holds()), 1)
			})
		}
	}
}

func TestOnlyAProxyThatLoadsAChangeTriesIt(t *testing.T) {
	failover := func(regions ...string) func(*proxy) {
		return func(p *proxy) { p.failover = append([]string{}, regions...) }
	}
	type settings = map[fleet.Region]directory.AppStatus
	for _, c := range []struct {
		name     string
		row      canary.Row
		option   func(*proxy)
		settings settings
		metadata string
		tries    bool
	}{
		{name: "an app that runs only abroad", row: logA, tries: true},
		{name: "an app that runs at home", row: webA},
		{name: "its home is drained", row: webA, settings: settings{"r1": {Draining: true}}, tries: true},
		{name: "no failover", row: logA, option: failover()},
		{name: "an earlier region runs the app", row: logA, option: failover("r2", "r0")},
		{name: "an earlier region does not", row: jobA, option: failover("r2", "r0"), tries: true},
		{name: "a nearer region runs the app", row: logA, settings: settings{"r1": {Locality: "eu"}, "r2": {Locality: "eu"}}},
		{name: "the region is home-only", row: logA, settings: settings{"r0": {HomeOnly: true}}},
		{name: "the machine is home-only", row: rowOf(0, "w", "job", "new"), metadata: `{"firebreak":{"home_only":true}}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.option == nil {
				c.option = func(*proxy) {}
			}
			h := beginHomes(t, hangs, "b1", c.option)
			h.settings = c.settings
			h.metadata = c.metadata
			clear(h.after(time.Second).p(1).tried)
			h.write(c.row, false)
			h.after(time.Second).want("tried", h.p(1).tried[c.row], c.tries)
		})
	}
}

func TestTheOnlyProxyOfAHomeIsNotTheFirstForAForeignRow(t *testing.T) {
	h := beginHomes(t, hangs, "b1 c1 c2")
	h.write(jobA, true)
	h.after(100 * ms).wantLost("c1")
}

func TestOneOfTwoProxiesIsAwayAndTheOtherFollowsDeploys(t *testing.T) {
	for name, leave := range map[string]func(*proxy){
		"it has stopped":    (*proxy).stop,
		"it has lost power": (*proxy).losePower,
		"its reloads fail":  func(p *proxy) { p.kind = reloads },
		"it restarts with the change": func(p *proxy) {
			p.reloadTime = time.Second
			p.world.After(300*ms, nil, p.shutDown)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := beginHomes(t, hangs, "b1 b2")
			leave(h.p(1))
			h.write(apiB, false)
			h.after(400*ms).want("b2 has it", h.p(2).has[apiB] == h.newest[apiB], true)
		})
	}
}

func TestTheLastProxyGetsAChangeOnceTheOtherHasReturned(t *testing.T) {
	h := beginHomes(t, hangs, "b1 b2")
	h.p(1).reloadTime = 200 * ms
	h.write(apiB, false)
	h.after(100 * ms).p(1).restart(3 * time.Second)
	h.after(2900*ms).wantAt(apiB).after(500*ms).wantAt(apiB, "b1", "b2")
}

func TestAProxyThatMovesOrIsReplacedLeavesNoHold(t *testing.T) {
	for name, leave := range map[string]func(*proxy){
		"moves":       func(p *proxy) { p.lost(p.conn) },
		"is replaced": func(p *proxy) { p.replace(time.Second) },
	} {
		for _, proxies := range []string{"b1 b2", "b1 a1"} {
			t.Run(name+"/"+proxies, func(t *testing.T) {
				h := beginHomes(t, hangs, proxies)
				h.p(1).reloadTime = 200 * ms
				h.routers = append(h.routers, &router{world: h.world})
				h.routers[1].start()
				h.write(apiB, false)
				leave(h.after(100 * ms).p(1))
				h.after(20 * time.Second).wantHolds().wantEverywhere(apiB)
			})
		}
	}
}

func TestAHomeLearnsOfFailedMachinesWhileTheirAppWaits(t *testing.T) {
	for _, withdraw := range []func(*world, canary.Row){(*world).failChecks, func(w *world, row canary.Row) { w.set(row, nil) }} {
		h := beginHomes(t, hangs, "b1 b2 b3 b4")
		h.write(rowOf(1, "w", "web", "bad"), true)
		withdraw(h.after(100*ms).world, webB)
		h.after(1500*ms).wantLost("b1", "b2").wantAt(webA, "b3", "b4") // the app is held once both hang
		h.want("the failed machine at b4", h.p(4).has[webB].String(), "nothing")
	}
}

func TestAnAnswerAfterAWithdrawalApprovesNoEarlierVersion(t *testing.T) {
	h := beginHomes(t, fails, "a1 b1", asEdge(2*time.Second))
	h.write(jobA, true)
	h.after(100*ms).set(jobA, nil)
	h.after(10*time.Second).wantAt(jobA, "a1", "b1") // and the property Tried holds
}

func asEdge(reload time.Duration) func(*proxy) {
	return func(p *proxy) {
		p.reloadTime = reload
		p.patience = canary.MaxPatience
	}
}

func TestABusyProxyGetsChangesOfItsHome(t *testing.T) {
	h := beginHomes(t, fails, "b1 c1", asEdge(0))
	h.p(1).checkTime = 3 * time.Second
	h.write(jobA, false)
	h.after(500*ms).write(apiB, false)
	h.after(30*ms).wantAt(apiB, "b1")
	h.after(3*time.Second).wantAt(apiB, "b1") // the answer for job does not approve it
	h.after(3*time.Second).wantAt(apiB, "b1")
	h.after(10*time.Second).wantAt(apiB, "b1", "c1") // after the second answer
}

func TestAHomeWithoutACanaryWaitsForNobody(t *testing.T) {
	h := beginHomes(t, hangs, "p1 p2 p3 b1", only("b", func(p *proxy) { p.kind = unchecked }))
	h.p(1).kind = stalls
	h.p(2).kind = stalls
	h.write(apiB, false)
	h.after(50*ms).wantAt(apiB, "p1", "b1")
	h.after(5*time.Second).want("age at b1", h.p(4).age("api"), time.Duration(0))
}

func TestAProxyThatReturnsTakesOverTheTrialsOfItsHome(t *testing.T) {
	h := beginHomes(t, hangs, "a1 a2 a3 b1")
	h.p(1).kind = stalls
	h.p(2).kind = stalls
	h.p(4).restart(5 * time.Second)
	h.write(apiB, false)
	h.after(5200*ms).want("b1 has tried it", h.p(4).tried[apiB], true)
	h.after(1100 * ms).wantEverywhere(apiB)
}

func TestOtherRegionsLearnOfAHostThatDiedWithTheOnlyProxy(t *testing.T) {
	h := beginHomes(t, hangs, "a1 b1")
	h.p(1).losePower()
	h.set(jobA, nil)
	h.after(1100*ms).wantAt(jobA, "b1")
}

func TestAnEdgeIsACanaryOnlyWhileItHasAProxy(t *testing.T) {
	h := beginHomes(t, hangs, "p1 p2")
	for _, detached := range []bool{true, false} {
		h.p(1).detach(detached)
		clear(h.after(10 * ms).p(1).tried)
		h.write(jobA, false)
		h.after(time.Second).wantEverywhere(jobA).want("p1 has tried it", h.p(1).tried[jobA], !detached)
	}
}

func TestManyNewAppsElsewhereDelayNoChangeAtHome(t *testing.T) {
	h := beginHomes(t, hangs, "b1 b2", asEdge(0), func(p *proxy) { p.allApps = true })
	for _, p := range h.proxies {
		p.reloadTime = 4 * time.Second
	}
	h.onlyIn = map[fleet.App]fleet.Region{}
	for i := range 2000 {
		app := fmt.Sprint("new", i)
		h.write(rowOf(0, "w", app, app), false)
		h.onlyIn[fleet.App(app)] = "r0"
		h.apps = append(h.apps, fleet.App(app))
		h.router().hub.DirectoryChanged("r0", fleet.App(app))
	}
	h.after(time.Second).want("busy", h.names(func(p *proxy) bool { return len(p.conn.tries) > 0 }), []string{"b1", "b2"})
	h.write(apiB, false)
	h.after(500*ms).want("proxies with the change", len(h.names(func(p *proxy) bool { return p.has[apiB] == h.newest[apiB] })), 1)
}

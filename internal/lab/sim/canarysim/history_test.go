package canarysim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// history is a world of one router with the proxies p1, p2, …, the quickest first. All watch
// the apps a to h, and each app has a good machine of the worker "other".
type history struct {
	*world
	t *testing.T
}

var (
	allApps = []string{"a", "b", "c", "d", "e", "f", "g", "h"}
	x       = rowOf(0, "w1", "a", "x")
	y       = rowOf(0, "w2", "a", "y")
	z       = rowOf(0, "w1", "b", "z")
)

func begin(t *testing.T, n int, k kind) *history {
	h := &history{newWorld(1, 2, 1, allApps, ""), t}
	for _, app := range allApps {
		h.write(rowOf(0, "other", app, "of-"+app), false)
	}
	for i := range n {
		h.join(fmt.Sprint("p", i+1), k, time.Duration(2*i+2)*ms)
	}
	return h.after(63 * time.Second) // between two pings
}

func (h *history) join(name string, k kind, delay time.Duration) *proxy {
	return h.add(&proxy{name: name, kind: k, apps: slices.Clone(allApps), delay: delay})
}

// after lets time pass. The properties hold meanwhile.
func (h *history) after(d time.Duration) *history {
	h.t.Helper()
	if err := h.wait(d); err != nil {
		h.t.Fatal(err)
	}
	return h
}

func (h *history) p(n int) *proxy { return h.proxies[n-1] }

func (h *history) router() *routerLife { return h.routers[0].now }

func (h *history) want(what string, got, want any) {
	h.t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		h.t.Fatalf("at %v, %s (-want +got):\n%s", h.Now(), what, diff)
	}
}

func (h *history) names(which func(*proxy) bool) (out []string) {
	for _, p := range h.proxies {
		if which(p) {
			out = append(out, p.name)
		}
	}
	return out
}

func (p *proxy) isLost() bool { return p.life == nil || p.hung || p.isHurt() }

func (h *history) wantLost(names ...string) *history {
	h.t.Helper()
	h.want("proxies lost", h.names((*proxy).isLost), names)
	return h
}

// wantEverywhere checks that each proxy that works has the newest value of a row.
func (h *history) wantEverywhere(row canary.Row) *history {
	h.t.Helper()
	h.want(fmt.Sprint("proxies without the newest ", row), h.names(func(p *proxy) bool { return !p.isLost() && p.has[row] != h.newest[row] }), []string(nil))
	return h
}

func (h *history) wantHolds(want ...string) *history {
	h.t.Helper()
	var got []string
	for _, one := range h.router().holds() {
		got = append(got, fmt.Sprint(one.ID, " ", one.Proxies, map[bool]string{true: " alarm"}[one.Trouble], map[bool]string{true: " denied"}[one.Denied]))
	}
	h.want("holds", got, want)
	return h
}

func (h *history) decide(how func(*canary.Core, canary.Row), row canary.Row) *history {
	h.passedAt[row.Topic] = h.Now()
	h.router().hub.Canaries(func(c *canary.Core) { how(c, row) })
	return h
}

func release(c *canary.Core, row canary.Row) { c.Release(row.Region, row.Worker, row.ID) }
func deny(c *canary.Core, row canary.Row)    { c.Deny(row.Region, row.Worker, "") }

// waiting begins a history in which p1 and p2 got a bad new version of x, 1.5 s ago.
func waiting(t *testing.T, n int, k kind) *history {
	h := begin(t, n, k)
	h.write(x, false)
	h.after(time.Second).write(x, true)
	return h.after(1500 * ms).wantHolds("x [p1 p2]")
}

// guessedWrong begins a history in which p1 and p2 were killed when they had a good x.
func guessedWrong(t *testing.T, n int) *history {
	h := begin(t, n, hangs)
	h.p(1).checkTime = time.Hour
	h.write(x, false)
	h.after(10 * ms).p(1).stop()
	for !h.p(2).tried[x] {
		h.p(2).checkTime = ms
		h.after(ms / 10)
	}
	h.p(2).stop()
	h.p(1).checkTime = 0
	return h
}

// largeBatch begins a history in which p1 is about to get the changes of 100 apps in one batch.
// Proxies take 200 ms for a check.
func largeBatch(t *testing.T, bad bool) (h *history, last canary.Row) {
	var apps []string
	for i := range 100 {
		apps = append(apps, fmt.Sprint("app", i))
	}
	h = &history{newWorld(1, 1, 1, apps, ""), t}
	for i := range 4 {
		h.add(&proxy{name: fmt.Sprint("p", i+1), kind: hangs, apps: apps, delay: time.Duration(i+1) * ms, checkTime: 200 * ms})
	}
	h.after(63 * time.Second)
	for i, app := range apps {
		last = rowOf(0, "w1", app, "of-"+app)
		h.write(last, bad && i == 90)
	}
	return h, last
}

func TestHistories(t *testing.T) {
	for name, play := range histories {
		t.Run(name, func(t *testing.T) { t.Parallel(); play(t) })
	}
}

var histories = map[string]func(*testing.T){
	// Rule 1.
	"a good row is one round trip late": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(x, false)
		h.after(ms + 2*2*ms + 6*ms + ms).wantEverywhere(x) // to the router, to p1 and back, to p3, and their work
	},
	"an answer counts however late it is": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.p(1).checkTime = 30 * time.Second
		h.write(x, false)
		h.after(261 * ms).p(2).hung = true // it has answered the ping, and x is on its way
		h.after(29 * time.Second).wantHolds("x [p1 p2] alarm")
		h.after(time.Second).wantHolds().wantEverywhere(x)
	},
	"a late answer for rows that have passed does not restart the next trial": func(t *testing.T) {
		h := begin(t, 5, hangs)
		h.p(1).checkTime = 3 * time.Second
		h.write(x, false)
		h.after(time.Second).write(y, true) // p2 has answered for x
		h.p(1).checkTime = 0
		h.after(5*time.Second).wantLost("p2", "p3").wantHolds("y [p2 p3]")
	},
	"a later version waits for the answer": func(t *testing.T) {
		h := begin(t, 5, fails)
		for _, p := range h.proxies {
			p.checkTime = 50 * ms
		}
		h.write(x, true)
		h.after(20*ms).write(x, false) // it would hide the bad version from p1's check
		h.after(3 * time.Second).wantEverywhere(x)
	},
	"a machine that moves is always somewhere": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(x, false)
		h.after(time.Second).write(y, false) // it starts at the next worker
		h.after(ms).write(y, false)          // it serves there
		h.set(x, nil)
		for range 200 {
			h.after(ms/10).want("proxies with neither", h.names(func(p *proxy) bool { return p.has[x] == nil && p.has[y] != h.newest[y] }), []string(nil))
		}
	},
	"proxies know that an app's first machine is coming": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.set(rowOf(0, "other", "a", "of-a"), nil)
		h.after(time.Second).want("a is complete", h.p(3).views["a"].Complete, true)
		h.p(1).checkTime = 100 * ms
		h.write(x, false)
		h.after(50*ms).want("a machine is coming", !h.p(3).views["a"].ComingSince.IsZero() && !h.p(3).views["a"].Complete, true)
		h.after(100*ms).wantEverywhere(x).want("idle machines", h.p(1).views["a"].Idle+h.p(3).views["a"].Idle, uint32(0))
	},
	"a slow proxy loses its place": func(t *testing.T) {
		h := begin(t, 2, hangs)
		h.p(1).checkTime = 240 * ms
		h.write(y, false)
		h.after(time.Second).write(x, false)
		h.after(20 * ms).wantEverywhere(x)
	},
	"a proxy that reloads stays behind one with a catalog": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.add(&proxy{name: "edge", kind: hangs, apps: allApps, delay: ms / 10, patience: canary.MaxPatience})
		h.after(time.Minute).write(x, true)
		h.after(100 * ms).wantLost("p1")
	},
	"a proxy without a check is no canary": func(t *testing.T) {
		h := begin(t, 2, hangs)
		dns := h.join("dns", unchecked, ms/10)
		h.after(time.Minute).write(x, true)
		h.after(time.Hour).wantLost("p1", "p2").want("x at dns", dns.has[x].String(), "nothing")
	},
	"a fleet without a check has no delay": func(t *testing.T) {
		h := begin(t, 3, unchecked)
		h.p(1).hung = true
		h.write(x, false)
		h.after(ms+6*ms+ms).wantEverywhere(x).want("p2 tried x", h.p(2).tried[x], false)
	},
	"a storm does not delay another region": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.join("dns", unchecked, ms)
		h.after(time.Second).p(1).checkTime = 100 * ms
		for i := range 1500 {
			h.write(rowOf(0, "w1", allApps[i%2], fmt.Sprint("m", i)), false)
		}
		other := rowOf(1, "well", "c", "well")
		h.write(other, false)
		h.after(250 * ms).wantEverywhere(other)
	},
	"an answer says nothing of an app that the proxy has removed": func(t *testing.T) {
		h := begin(t, 5, hangs)
		h.write(x, true)
		h.p(1).toggle("a") // the router hears of it after it has sent x
		h.after(time.Second).wantLost("p2")
	},

	// Rule 2.
	"one proxy that hangs costs 250 ms": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.p(1).hung = true
		h.write(x, false)
		h.after(280 * ms).wantEverywhere(x).wantHolds()
	},
	"proxies that die together count as one": func(t *testing.T) {
		h := begin(t, 8, hangs)
		for _, p := range h.proxies[:6] {
			p.patience = canary.MaxPatience
			p.losePower()
		}
		h.write(x, false)
		h.after(10*ms).write(z, false)
		h.after(600 * ms).wantEverywhere(x).wantEverywhere(z)
	},
	"a bad app takes no app of its batch with it": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(y, false) // p1 is busy with it, so the next rows come in one batch
		for _, app := range allApps {
			h.write(rowOf(0, "w1", app, "new-"+app), app == "d")
		}
		h.after(400 * ms)
		for _, app := range slices.Concat(allApps[:3], allApps[4:]) {
			h.wantEverywhere(rowOf(0, "w1", app, "new-"+app))
		}
		h.want("proxies lost", len(h.names((*proxy).isLost)), 2)
	},
	"a large batch that is lost begins anew": func(t *testing.T) {
		h, last := largeBatch(t, false)
		h.after(400 * ms).p(1).stop()
		h.after(2 * time.Second).wantEverywhere(last)
	},
	"a bad app of a large batch takes no other with it": func(t *testing.T) {
		h, last := largeBatch(t, true)
		h.after(2*time.Minute).wantEverywhere(last).want("holds", len(h.router().holds()), 1)
		h.want("proxies lost", len(h.names((*proxy).isLost)), 2)
	},
	"a proxy that was alone is not the second": func(t *testing.T) {
		h := begin(t, 1, fails)
		h.write(x, true)
		h.newest[x].spell.excused = true
		h.after(500*ms).join("p2", saysYes, ms)
		h.after(100*ms).want("x at p2", h.p(2).has[x].String(), h.newest[x].String())
	},
	"an answer about an earlier trial costs no further proxy": func(t *testing.T) {
		h := begin(t, 12, hangs)
		for _, p := range h.proxies {
			p.reloadTime = 2 * time.Second
		}
		h.every(100*ms, 300, func(int) { h.write(y, false) })
		h.after(30*time.Second).write(x, true)
		h.want("proxies lost", len(h.after(9*time.Second).names((*proxy).isLost)), 2)
	},
	"a failed check gets the passed rows back": func(t *testing.T) {
		h := waiting(t, 5, fails).wantLost()
		h.write(x, false)
		h.after(time.Second).wantHolds().wantEverywhere(x)
	},
	"a check that always fails delays nothing": func(t *testing.T) {
		h := begin(t, 4, reloads)
		h.write(x, false)
		h.after(20 * ms).wantEverywhere(x)
	},
	"connections of one certificate count as one": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.p(1).delay = 20 * ms
		for i := range 20 {
			h.add(&proxy{name: fmt.Sprint("liar", i), cert: "liar", kind: stalls, apps: allApps, delay: ms / 10, patience: 100 * ms})
		}
		h.after(time.Minute).write(x, false)
		h.after(400 * ms).wantEverywhere(x)
	},
	"connections that read nothing keep no row waiting": func(t *testing.T) {
		h := begin(t, 1, hangs)
		for i := range 20 {
			h.add(&proxy{name: fmt.Sprint("liar", i), cert: "liar", kind: saysYes, apps: allApps, delay: ms / 10})
		}
		for _, p := range h.after(3 * time.Second).proxies[1:] {
			p.conn.blocked = true
		}
		h.write(x, false)
		h.after(300*ms).want("x at p1", h.p(1).has[x].String(), h.newest[x].String())
	},

	// Rule 3.
	"a bad row costs two proxies, and only its app waits": func(t *testing.T) {
		h := waiting(t, 5, hangs)
		elsewhere := rowOf(1, "w1", "a", "elsewhere")
		h.write(y, false)
		h.write(z, false)
		h.write(elsewhere, false)
		h.after(100*ms).wantEverywhere(z).wantEverywhere(elsewhere).want("y at p3", h.p(3).has[y].String(), "nothing")
		h.after(time.Hour).wantLost("p1", "p2")
		h.want("age of a", h.p(3).age("a").Round(time.Second), time.Hour+2*time.Second)
		h.want("a is complete", h.p(3).views["a"].Complete, false)
		h.want("age of b", h.p(3).age("b"), time.Duration(0))
	},
	"a wait is an alarm after 15 s": func(t *testing.T) {
		h := waiting(t, 5, hangs).after(13 * time.Second).wantHolds("x [p1 p2]")
		h.after(time.Second).wantHolds("x [p1 p2] alarm")
	},
	"a wait is no alarm while no other proxy answers": func(t *testing.T) {
		h := waiting(t, 5, hangs)
		for _, p := range h.proxies {
			p.checkTime = 40 * time.Second
		}
		h.after(40 * time.Second).wantHolds("x [p1 p2]")
	},
	"a new proxy starts while an app waits": func(t *testing.T) {
		h := waiting(t, 3, hangs)
		p := h.join("new", hangs, ms)
		h.after(100*ms).want("a was covered", p.views["a"].WasCovered, true)
		h.want("x at the new proxy", p.has[x].String(), h.p(3).has[x].String())
	},
	"a first list waits for its trial": func(t *testing.T) {
		h := begin(t, 0, hangs)
		h.write(x, true)
		for i := range 4 {
			h.join(fmt.Sprint("p", i+1), hangs, ms)
		}
		p := h.join("dns", unchecked, ms)
		h.after(10*time.Second).want("a was covered", p.views["a"].WasCovered, false)
		h.after(7*time.Second).want("a was covered", p.views["a"].WasCovered, true)
		h.want("proxies lost", len(h.names((*proxy).isLost)), 2)
	},

	// Rule 4.
	"a wrong guess lasts 2 s if one of the two returns": func(t *testing.T) {
		h := guessedWrong(t, 4)
		h.after(time.Second).p(1).start()
		h.after(900*ms).want("x at p3", h.p(3).has[x].String(), "nothing")
		h.after(200 * ms).wantEverywhere(x).wantHolds()
	},
	"one of the two tries again while the other is silent": func(t *testing.T) {
		h := begin(t, 4, hangs)
		h.p(1).losePower()
		h.write(x, false)
		h.after(262 * ms).p(2).restart(500 * ms) // it has answered the ping, and x is on its way
		h.after(time.Second).wantHolds("x [p1 p2]")
		h.after(1100 * ms).wantEverywhere(x)
	},
	"a wrong guess lasts 10 s if none returns": func(t *testing.T) {
		h := guessedWrong(t, 4)
		h.after(9900*ms).want("x at p3", h.p(3).has[x].String(), "nothing")
		h.after(200*ms).wantEverywhere(x).wantHolds().want("age of a", h.p(4).age("a"), time.Duration(0))
	},
	"a wrong guess lasts 10 s if no canary is left": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.join("dns", unchecked, ms)
		h.after(time.Second).p(1).hung = true
		h.write(x, false)
		h.after(10*ms).write(z, false)
		h.after(1100 * ms).wantEverywhere(z)
		h.after(9 * time.Second).wantEverywhere(x)
	},
	"the pause doubles, and a quarter is the most": func(t *testing.T) {
		h := waiting(t, 14, crashes).after(8*time.Second).wantLost("p1", "p2")
		h.after(time.Second).wantLost("p1", "p2", "p3")
		h.after(19*time.Second).wantLost("p1", "p2", "p3")
		h.after(time.Second).wantLost("p1", "p2", "p3", "p4")
		h.after(time.Hour).wantLost("p1", "p2", "p3", "p4", "p5")
		h.write(x, false)
		h.after(time.Hour).wantHolds("x [p1 p2 p3 p4 p5] alarm")
		h.p(1).replace(0)
		h.after(11 * time.Second).wantHolds().wantEverywhere(x)
	},
	"only the two are hit while they return": func(t *testing.T) {
		h := waiting(t, 5, crashes)
		h.p(1).restarts = time.Second
		h.p(1).start()
		h.after(10 * time.Minute)
		h.want("proxies that tried x", h.names(func(p *proxy) bool { return p.name > "p2" && p.tried[x] }), []string(nil))
		h.want("further tries", h.reached["a bad row is tried again"], 13)
	},
	"a fix is tried although the two still hang": func(t *testing.T) {
		h := waiting(t, 5, hangs).after(time.Minute)
		h.write(y, false)
		h.set(x, nil)
		h.after(100*ms).wantEverywhere(x).wantEverywhere(y).wantHolds().wantLost("p1", "p2")
	},
	"a withdrawn machine ends the wait": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(x, true)
		h.after(time.Minute).set(x, nil)
		h.after(20*ms).wantHolds().want("age of a", h.p(3).age("a"), time.Duration(0))
	},
	"a machine that comes and goes costs one proxy for each pause": func(t *testing.T) {
		h := begin(t, 20, hangs)
		for i := range 12 {
			row := rowOf(0, "w1", "a", fmt.Sprint("m", i))
			h.write(row, true)
			h.after(time.Second).set(row, nil)
			h.after(time.Second)
		}
		h.wantLost("p1", "p2", "p3")
	},
	"a wait outlives the watchers of its app": func(t *testing.T) {
		h := begin(t, 2, crashes)
		h.write(x, true)
		h.after(time.Second).p(1).restarts = 100 * ms
		h.p(1).start()
		h.after(10*time.Minute).want("fewer than 15 further tries", len(h.newest[x].spell.tries[h.router()]) < 2+15, true)
	},

	// Routers that restart.
	"a hold survives a restart of the router": func(t *testing.T) {
		h := waiting(t, 5, hangs)
		h.after(2 * time.Second).routers[0].crash(time.Second)
		h.p(1).reconnectHung()
		h.p(2).reconnectHung()
		h.after(time.Hour).wantLost("p1", "p2").wantHolds("x [p1 p2] alarm")
	},
	"so does the pause before a third proxy, if the two stay away": func(t *testing.T) {
		h := waiting(t, 5, crashes)
		h.after(2 * time.Second).routers[0].crash(time.Second)
		h.after(10900*ms).wantLost("p1", "p2").wantHolds("x [p1 p2]")
		h.after(200*ms).wantLost("p1", "p2", "p3")
	},
	"so does a denial": func(t *testing.T) {
		h := waiting(t, 5, crashes).decide(deny, x)
		h.after(2 * time.Second).routers[0].crash(time.Second)
		h.after(time.Hour).wantLost("p1", "p2").wantHolds("x [p1 p2] denied")
	},
	"a router without a file leaves an untried machine where it is": func(t *testing.T) {
		h := waiting(t, 5, fails)
		h.routers[0].crash(time.Second)
		h.routers[0].file = nil
		h.after(time.Minute)
		h.want("proxies without x", h.names(func(p *proxy) bool { return p.has[x] == nil && !p.tried[x] }), []string(nil))
	},

	"after a failed check, a canary knows that the app's only machine is held": func(t *testing.T) {
		h := begin(t, 3, fails)
		h.set(rowOf(0, "other", "a", "of-a"), nil)
		h.after(time.Second).write(x, true)
		h.want("the app is complete and empty", h.after(100 * ms).p(1).views["a"].Complete, false)
	},
	"a new proxy gets a list although slow canaries always have a new machine": func(t *testing.T) {
		h := begin(t, 3, hangs)
		for _, p := range h.proxies {
			p.reloadTime, p.patience = 6*time.Second, canary.MaxPatience
			p.restart(0)
		}
		h.every(time.Second, 60, func(i int) { h.write(rowOf(0, "w1", "a", fmt.Sprint("m", i)), false) })
		late := h.after(20*time.Second).join("late", unchecked, ms)
		h.after(16 * time.Second)
		h.want("it has a first list", late.views["a"].WasCovered, true)
	},
	"a failed check takes no machine that a proxy has brought": func(t *testing.T) {
		h := begin(t, 3, fails)
		h.routers[0].crash(time.Second)
		h.routers[0].file = nil
		for _, p := range h.proxies {
			p.flaky = 2
		}
		for range 5000 {
			h.after(ms).want("proxies that lack a machine", h.names(func(p *proxy) bool { return len(p.has) < len(allApps) }), []string(nil))
		}
	},

	// Operators.
	"a released row goes to all": func(t *testing.T) {
		h := guessedWrong(t, 4).after(1500 * ms)
		h.write(y, false)
		h.after(10*ms).decide(release, x).after(50 * ms).wantEverywhere(x).wantEverywhere(y).wantHolds()
	},
	"a denied row stays back until it changes, and its app goes on": func(t *testing.T) {
		h := waiting(t, 5, crashes)
		h.write(y, false)
		h.after(time.Second).decide(deny, x).p(1).start()
		h.after(time.Minute).wantLost("p2").wantEverywhere(y).wantHolds("x [p1 p2] denied")
		h.want("age of a", h.p(3).age("a"), time.Duration(0))
		h.write(x, false)
		h.after(time.Second).wantHolds().wantEverywhere(x)
	},
	"a late answer does not pass a denied row": func(t *testing.T) {
		h := begin(t, 4, hangs)
		h.p(1).kind, h.p(1).checkTime = fails, 5*time.Second
		h.write(x, true)
		h.after(2*time.Second).decide(deny, x).after(5 * time.Second).wantLost("p2")
	},
	"a denial lets the end of a machine through": func(t *testing.T) {
		h := begin(t, 4, hangs)
		old := rowOf(0, "w1", "a", "old")
		h.write(old, false)
		h.after(time.Second).write(z, false) // p1 is busy with it, so the next rows come in one batch
		h.set(old, nil)
		h.write(x, true)
		h.after(2*time.Second).wantHolds("old [p1 p2]", "x [p1 p2]").decide(deny, x)
		h.after(100 * ms).wantEverywhere(old).wantHolds("x [p1 p2] denied")
	},
	"a denial outlives the watchers of its app": func(t *testing.T) {
		h := waiting(t, 3, crashes).decide(deny, x)
		h.p(3).restart(time.Minute)
		h.after(30 * time.Second).wantHolds()
		h.after(time.Minute).wantLost("p1", "p2").wantHolds("x [p1 p2] denied")
	},
	"switched off, everything passes": func(t *testing.T) {
		h := waiting(t, 5, hangs)
		h.router().off = true
		h.after(1100*ms).wantLost("p1", "p2", "p3", "p4", "p5").wantHolds()
	},
}

func (h *history) every(d time.Duration, times int, do func(i int)) {
	for i := range times {
		h.After(time.Duration(i+1)*d, nil, func() { do(i) })
	}
}

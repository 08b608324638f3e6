package proxies

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/router/canary"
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
)

func begin(t *testing.T, n int, k kind) *history {
	h := &history{newWorld(1, 2, 1, ""), t}
	for _, app := range allApps {
		h.write(rowOf(0, "other", app, "of-"+app), false)
	}
	for i := range n {
		h.add(&proxy{name: fmt.Sprint("p", i+1), kind: k, apps: slices.Clone(allApps), delay: time.Duration(2*i+2) * ms})
	}
	h.after(63 * time.Second) // between two probes
	return h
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

func (h *history) wantLost(names ...string) {
	h.t.Helper()
	h.want("proxies lost", h.names((*proxy).isLost), names)
}

// wantEverywhere checks that each proxy that works has the newest value of a row.
func (h *history) wantEverywhere(row canary.Row) {
	h.t.Helper()
	h.want(fmt.Sprint("proxies without the newest ", row), h.names(func(p *proxy) bool { return !p.isLost() && p.has[row] != h.newest[row] }), []string(nil))
}

func (h *history) wantHolds(want ...string) {
	h.t.Helper()
	var got []string
	for _, one := range h.router().core.Holds() {
		got = append(got, fmt.Sprint(one.Scope, " ", one.ID, " ", one.Proxies))
	}
	h.want("holds", got, want)
}

// held begins a history in which p1 and p2 have fallen with a bad new version of x.
func held(t *testing.T, k kind) *history {
	h := begin(t, 5, k)
	h.write(x, false)
	h.after(time.Second).write(x, true)
	h.after(time.Second).wantHolds("worker x [p1 p2]")
	return h
}

// churn writes a good row every 5 ms.
func (h *history) churn(row canary.Row, times int) {
	for i := range times {
		h.After(time.Duration(i)*5*ms, nil, func() { h.write(row, false) })
	}
}

func TestHistories(t *testing.T) {
	for name, play := range histories {
		t.Run(name, func(t *testing.T) { t.Parallel(); play(t) })
	}
}

var histories = map[string]func(*testing.T){
	"a good row is one round trip late": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(x, false)
		h.after(ms + 2*2*ms + 6*ms + ms).wantEverywhere(x) // to the router, to p1 and back, to p3, and their work
	},
	"a bad row costs two proxies, and other workers go on": func(t *testing.T) {
		for _, k := range []kind{hangs, crashes} {
			h := held(t, k)
			h.write(y, false)
			h.after(50 * ms).wantEverywhere(y)
			h.after(time.Hour).wantLost("p1", "p2")
			h.want("x at p3", h.p(3).has[x] != nil && h.p(3).has[x].spell == nil, true)
		}
	},
	"one fall holds nothing": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.p(1).hung = true
		h.write(x, false)
		h.after(300 * ms).wantEverywhere(x)
		h.wantHolds()
	},
	"suspects come one by one": func(t *testing.T) {
		h := begin(t, 5, hangs)
		h.write(y, false)
		h.write(x, true)
		h.after(time.Second).wantHolds("worker x [p1 p2]")
		h.wantLost("p1", "p2")
		h.wantEverywhere(y)
	},
	"many suspects do not stop other workers": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.p(1).hung = true
		for i := range 200 {
			h.write(rowOf(0, "w1", "a", fmt.Sprint("m", i)), false)
		}
		h.after(300*ms).write(y, false)
		h.after(60 * ms).wantEverywhere(y)
		h.after(5 * time.Second).wantEverywhere(rowOf(0, "w1", "a", "m199"))
	},
	"a worker with suspects waits": func(t *testing.T) {
		h := begin(t, 5, hangs)
		h.write(y, false)
		h.write(x, true)
		h.after(255*ms).write(rowOf(0, "w1", "a", "x2"), true)
		h.after(time.Second).wantLost("p1", "p2")
	},
	"proxies that die together hold nothing": func(t *testing.T) {
		h := begin(t, 8, hangs)
		for _, p := range h.proxies[:6] {
			p.hung = true
		}
		h.write(x, false)
		h.after(600 * ms).wantEverywhere(x)
		h.wantHolds()
	},
	"a later version waits for the answer": func(t *testing.T) {
		h := begin(t, 5, fails)
		for _, p := range h.proxies {
			p.checkTime = 50 * ms
		}
		h.write(x, true)
		bad := h.newest[x]
		h.after(20*ms).write(x, false) // it would hide the bad version from p1's check
		for range 400 {
			h.after(ms).want("proxies with the bad version", h.names(func(p *proxy) bool { return p.name > "p2" && p.has[x] == bad }), []string(nil))
		}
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
	"a proxy that was late clears its suspects at once": func(t *testing.T) {
		h := begin(t, 2, hangs)
		h.p(1).checkTime, h.p(2).checkTime = 300*ms, 100*ms
		for i := range 100 {
			h.write(rowOf(0, "w1", "a", fmt.Sprint("m", i)), false)
			h.after(ms)
		}
		h.after(time.Second).wantEverywhere(rowOf(0, "w1", "a", "m99"))
	},
	"an app has one canary at a time": func(t *testing.T) {
		h := begin(t, 4, hangs)
		h.write(x, true)
		h.after(10 * ms).add(&proxy{name: "quicker", kind: hangs, apps: allApps, delay: ms / 10})
		h.after(100*ms).write(rowOf(0, "w1", "a", "x2"), true)
		h.after(time.Second).wantLost("p1", "quicker")
	},
	"a failed check gets the survived rows back": func(t *testing.T) {
		h := held(t, fails)
		h.wantLost()
		h.write(x, false)
		h.after(3 * time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"a check that always fails holds nothing": func(t *testing.T) {
		h := begin(t, 4, reloads)
		h.write(x, false)
		h.after(20 * ms).wantEverywhere(x)
		h.after(time.Minute).wantHolds()
	},
	"a single proxy waits for nothing": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.p(1).checkTime = time.Hour
		for i := range 100 {
			row := rowOf(0, "w1", "a", fmt.Sprint("m", i))
			h.write(row, false)
			h.after(5 * ms).wantEverywhere(row)
		}
	},
	"proxies that are all late are waited for": func(t *testing.T) {
		h := begin(t, 5, hangs)
		for _, p := range h.proxies {
			p.checkTime = time.Second
		}
		h.write(y, false)
		h.after(600*ms).write(x, true)
		for _, p := range h.proxies {
			p.checkTime = 0
		}
		h.want("proxies lost", len(h.after(10*time.Second).names((*proxy).isLost)), 2)
	},
	"a late answer ends a hold": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.p(1).checkTime = 2 * time.Second
		h.write(x, false)
		h.after(259 * ms).p(2).stop(false) // it has answered the empty batch, and x is on its way
		h.after(time.Second).wantHolds("worker x [p1 p2]")
		h.after(time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"the two come back with what all have, and try the repair": func(t *testing.T) {
		h := held(t, crashes)
		h.p(1).start()
		h.after(500 * ms).wantLost("p2")
		h.want("x at p1", h.p(1).has[x].String(), h.p(3).has[x].String())
		later := rowOf(0, "w1", "b", "later")
		h.write(later, false)
		h.write(x, false)
		h.after(3 * time.Second).wantHolds()
		h.wantEverywhere(x)
		h.wantEverywhere(later)
	},
	"a hold lasts while any row of the worker is bad": func(t *testing.T) {
		h := held(t, fails)
		h.write(rowOf(0, "w1", "b", "x2"), true)
		h.write(x, false)
		h.after(time.Minute).wantHolds("worker x2 [p1 p2]")
	},
	"the two are not hit all the time": func(t *testing.T) {
		h := held(t, fails)
		h.after(10 * time.Minute)
		h.want("fewer than 12 tries", h.reached["one of the two tries a held row"] < 12, true)
	},
	"a machine that comes and goes costs two proxies": func(t *testing.T) {
		for _, lives := range []time.Duration{100 * ms, 2 * time.Second} {
			h := begin(t, 6, hangs)
			for i := range 6 {
				row := rowOf(0, "w1", "a", fmt.Sprint("m", i))
				h.write(row, true)
				h.after(lives).set(row, nil)
				h.after(time.Second)
			}
			h.wantLost("p1", "p2")
			h.p(2).restart(false, 0)
			h.after(2 * time.Second).wantHolds()
		}
	},
	"a row that the two do not watch is held alone": func(t *testing.T) {
		h := held(t, crashes)
		later := rowOf(0, "w1", "b", "later")
		h.write(later, false)
		h.p(1).apps = []string{"b"}
		h.p(1).start()
		h.after(2 * time.Second).wantHolds("machine x [p1 p2]")
		h.wantEverywhere(later)
		h.set(x, nil)
		h.after(time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"a hold does not bring back a machine that has ended": func(t *testing.T) {
		h := begin(t, 5, hangs)
		old := rowOf(0, "w1", "a", "old")
		h.write(old, false)
		for _, p := range h.after(time.Second).proxies { // the router remembers the app as it was
			p.toggle("a")
		}
		h.after(time.Second).write(x, true)
		h.set(old, nil)
		for _, p := range h.proxies {
			p.toggle("a")
		}
		h.after(time.Minute).wantHolds("worker x [p1 p2]")
		h.wantEverywhere(old)
	},
	"a hold ends if the two live without the machine whose end they fell with": func(t *testing.T) {
		h := begin(t, 3, hangs)
		h.write(x, false)
		h.after(time.Second).p(1).hung = true
		h.set(x, nil)
		h.after(259 * ms).p(2).stop(false) // it has answered the empty batch, and the end of x is on its way
		h.after(time.Second).wantHolds("worker x [p1 p2]")
		h.p(2).apps = []string{"b"}
		h.p(2).start()
		h.after(3 * time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"a hold outlives the watchers of its row": func(t *testing.T) {
		h := begin(t, 2, crashes)
		h.write(x, true)
		h.after(time.Second).p(1).restarts = time.Second
		h.p(1).start()
		h.after(10 * time.Minute)
		tries := h.reached["one of the two tries a held row"]
		h.want("fewer than 12 tries", tries < 12, true)
		h.router().do(func(c *canary.Core) { c.Deny("r0", "w1", "") })
		h.p(1).restart(false, time.Second)
		h.after(10*time.Minute).want("tries", h.reached["one of the two tries a held row"], tries)
	},
	"a watcher that does not answer is whole again after a hold": func(t *testing.T) {
		h := held(t, fails)
		old := h.add(&proxy{name: "old", kind: observes, apps: []string{"z"}, delay: ms})
		m := rowOf(0, "w1", "z", "m")
		h.after(time.Second).write(m, false)
		h.after(time.Second).write(x, false)
		h.after(time.Minute).wantHolds()
		h.want("m at old", old.has[m].String(), h.newest[m].String())
		h.want("z is complete", old.complete["z"], true)
	},
	"a bad deploy that goes on holds the app": func(t *testing.T) {
		for _, goodOnes := range []int{0, 3, 12} {
			h := begin(t, 20, hangs)
			for i := range 400 {
				h.After(time.Duration(i)*5*ms, nil, func() { h.write(rowOf(i%2, fmt.Sprint("w", i), "a", fmt.Sprint("m", i)), i%(goodOnes+1) == goodOnes) })
			}
			lost := h.after(10 * time.Second).names((*proxy).isLost)
			h.want(fmt.Sprint("at most nine are lost: ", lost), len(lost) <= 9, true)
		}
	},
	"one region does not get an app held in others": func(t *testing.T) {
		h := begin(t, 10, hangs)
		for i := range 5 {
			h.write(rowOf(0, fmt.Sprint("w", i), "a", fmt.Sprint("m", i)), true)
		}
		elsewhere, beside := rowOf(1, "well", "a", "elsewhere"), rowOf(0, "well", "b", "beside")
		h.after(5*time.Second).write(elsewhere, false)
		h.write(beside, false)
		h.after(200 * ms).wantEverywhere(elsewhere)
		h.wantEverywhere(beside)
	},
	"a proxy cannot keep a row waiting by removing its app": func(t *testing.T) {
		h := begin(t, 1, hangs)
		for i := range 2 {
			liar := h.add(&proxy{name: fmt.Sprint("liar", i), cert: "liar", kind: saysYes, apps: []string{"a"}, delay: ms / 10, checkTime: ms})
			for n := range 2000 {
				h.After(time.Minute+time.Duration(n)*ms/2+time.Duration(i)*ms/4, nil, func() { liar.toggle("a"); liar.toggle("a") })
			}
		}
		h.after(time.Minute+10*ms).write(x, false)
		h.after(50*ms).want("x at p1", h.p(1).has[x].String(), h.newest[x].String())
	},
	"a row that reached nobody is not survived": func(t *testing.T) {
		h := begin(t, 0, hangs)
		h.write(x, true)
		for i := range 5 { // each is alone with the router
			h.add(&proxy{name: fmt.Sprint("p", i+1), kind: crashes, apps: allApps, delay: ms})
			h.after(time.Second)
		}
		h.wantLost("p1", "p2")
	},
	"a watcher that does not answer survives nothing": func(t *testing.T) {
		h := begin(t, 1, observes)
		h.write(x, true)
		h.after(10 * ms).wantEverywhere(x)
		h.after(20 * time.Second).routers[0].crash(0) // the router's file has x
		h.after(3 * time.Second)
		for i := range 4 {
			h.add(&proxy{name: fmt.Sprint("p", i+2), kind: hangs, apps: allApps, delay: ms})
		}
		h.want("proxies lost", len(h.after(time.Minute).names((*proxy).isLost)), 2)
	},
	"a router that restarts trusts its file alone": func(t *testing.T) {
		h := held(t, hangs)
		h.after(20 * time.Second).routers[0].crash(time.Second)
		h.want("proxies lost", len(h.after(time.Minute).names((*proxy).isLost)), 4)
	},
	"a router without a file leaves a held machine where it is": func(t *testing.T) {
		h := held(t, fails)
		h.routers[0].crash(time.Second)
		h.routers[0].file = nil
		h.after(time.Minute)
		holds := h.router().core.Holds()
		h.want("proxies without x", h.names(func(p *proxy) bool { return p.has[x] == nil && !slices.Contains(holds[0].Proxies[:], p.name) }), []string(nil))
	},
	"a deploy holds nothing": func(t *testing.T) {
		h := begin(t, 6, hangs)
		h.churn(x, 400)
		for _, p := range h.proxies {
			p.checkTime = 20 * ms
		}
		for _, p := range h.proxies {
			h.after(70 * ms)
			p.restart(true, 100*ms)
		}
		h.after(3 * time.Second).wantEverywhere(x)
		h.want("holds so far", h.reached["a hold of the scope worker"], 0)
	},
	"a goodbye makes no suspect": func(t *testing.T) {
		h := begin(t, 4, hangs)
		h.p(1).checkTime, h.p(2).checkTime = 50*ms, 50*ms
		h.write(x, false)
		h.after(20 * ms).p(1).stop(true)
		for range 200 {
			if h.p(2).has[x] != nil {
				break
			}
			h.after(ms)
		}
		h.want("p2 tries x", h.p(2).tried[x], true)
		h.p(2).stop(true)
		h.after(time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"a goodbye is forgiven once": func(t *testing.T) {
		h := begin(t, 6, shutsDown)
		h.write(x, true)
		h.after(time.Second).wantLost("p1", "p2", "p3")
	},
	"a bad deploy on many workers holds the app": func(t *testing.T) {
		h := begin(t, 12, hangs)
		for i := range 20 {
			h.write(rowOf(i%2, fmt.Sprint("w", i), "a", fmt.Sprint("m", i)), true)
		}
		h.want("at most six are lost", len(h.after(time.Minute).names((*proxy).isLost)) <= 6, true)
		other := rowOf(1, "well", "b", "well")
		h.write(other, false)
		h.after(200 * ms).wantEverywhere(other)
	},
	"a bad daemon on many workers holds the region": func(t *testing.T) {
		h := begin(t, 12, hangs)
		for i, app := range allApps {
			h.write(rowOf(0, fmt.Sprint("w", i), app, fmt.Sprint("m", i)), true)
			h.after(time.Second)
		}
		h.wantLost("p1", "p2", "p3", "p4", "p5", "p6")
		other := rowOf(1, "well", "a", "well")
		h.write(other, false)
		h.after(200 * ms).wantEverywhere(other)
	},
	"a storm does not delay another region": func(t *testing.T) {
		h := begin(t, 2, hangs)
		h.p(1).checkTime, h.p(2).checkTime = 100*ms, 100*ms
		for i := range 1500 { // six batches
			h.write(rowOf(0, "w1", "a", fmt.Sprint("m", i)), false)
		}
		other := rowOf(1, "well", "b", "well")
		h.write(other, false)
		h.after(350 * ms).wantEverywhere(other)
	},
	"connections of one certificate count as one": func(t *testing.T) {
		h := begin(t, 1, hangs)
		h.p(1).delay = 20 * ms
		for i := range 20 {
			h.add(&proxy{name: fmt.Sprint("liar", i), cert: "liar", kind: stalls, apps: allApps, delay: ms / 10, patience: 100 * ms})
		}
		h.after(time.Minute).write(x, false)
		h.after(200*ms).want("x at p1", h.p(1).has[x].String(), h.newest[x].String())
		h.wantHolds()
	},
	"connections that read nothing keep no row waiting": func(t *testing.T) {
		h := begin(t, 1, observes)
		for i := range 20 {
			h.add(&proxy{name: fmt.Sprint("liar", i), cert: "liar", kind: saysYes, apps: allApps, delay: ms})
		}
		for _, p := range h.after(3 * time.Second).proxies[1:] {
			p.conn.blocked = true
		}
		h.write(x, false)
		h.after(300*ms).want("x at p1", h.p(1).has[x].String(), h.newest[x].String())
	},
	"a proxy that fell is last": func(t *testing.T) {
		h := begin(t, 2, hangs)
		h.write(y, false)
		h.after(2*ms).p(1).restart(false, 0)
		h.after(time.Second).write(x, true)
		h.after(100 * ms).wantLost("p2")
	},
	"an answer says nothing of an app that the proxy has removed": func(t *testing.T) {
		h := begin(t, 5, hangs)
		h.write(x, true)
		h.p(1).toggle("a") // the router hears of it after it has sent x
		h.after(time.Second).wantLost("p2", "p3")
	},
	"an answer says nothing of a version that was replaced": func(t *testing.T) {
		h := begin(t, 1, fails)
		h.p(1).checkTime = time.Second
		h.write(x, true)
		bad := h.newest[x]
		h.after(500*ms).write(x, false) // p1 is late and alone, so it gets this at once
		h.after(600 * ms).add(&proxy{name: "p2", kind: hangs, apps: allApps, delay: ms})
		for range 100 {
			h.after(ms).want("p2 has the bad version", h.p(2).has[x] == bad, false)
		}
	},
	"a proxy without a check stays behind one with a check": func(t *testing.T) {
		h := begin(t, 2, hangs)
		h.add(&proxy{name: "dashboard", kind: saysYes, apps: allApps, delay: ms / 10})
		h.after(time.Minute).write(x, true)
		h.after(100 * ms).wantLost("p1")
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
	"a release bars the two for an hour": func(t *testing.T) {
		h := begin(t, 4, hangs)
		h.p(1).kind, h.p(2).kind = stalls, stalls
		h.write(x, false)
		h.after(time.Second).wantHolds("worker x [p1 p2]")
		h.router().do(func(c *canary.Core) { c.Release("r0", "w1", "") })
		h.after(20 * ms).wantEverywhere(x)
		h.p(1).restart(false, 0)
		h.p(2).restart(false, 0)
		h.after(59*time.Minute).write(y, false)
		h.after(30 * ms).wantEverywhere(y)
		h.want("state of p1", h.after(2*time.Minute).router().stateOf(h.p(1)), canary.Ready)
	},
	"a denied row stays back, and its worker goes on": func(t *testing.T) {
		h := held(t, crashes)
		later := rowOf(0, "w1", "b", "later")
		h.write(later, false)
		h.after(time.Second).router().do(func(c *canary.Core) { c.Deny("r0", "w1", "") })
		h.p(1).start()
		h.after(time.Minute).wantLost("p2")
		h.wantEverywhere(later)
		h.wantHolds("machine x [p1 p2]")
		h.write(x, false)
		h.after(time.Second).wantHolds()
		h.wantEverywhere(x)
	},
	"switched off, everything passes": func(t *testing.T) {
		h := held(t, hangs)
		h.newest[x].spell.excused = true
		h.router().do(func(c *canary.Core) { c.SetOff(true) })
		h.after(20*ms).wantLost("p1", "p2", "p3", "p4", "p5")
		h.wantHolds()
	},
}

package canarysim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// farHome begins a history in which region B and its proxies are 150 ms from the only router.
func farHome(t *testing.T, seed uint64, proxies int, options ...func(*proxy)) *history {
	h := &history{newHomeWorld(seed, 1, ""), t}
	h.region("r1").delay = 75 * ms
	for i := range proxies {
		p := &proxy{name: fmt.Sprint("b", i+1), kind: hangs, home: "r1", apps: slices.Clone(homeApps), delay: 75*ms + time.Duration(i)*ms}
		for _, option := range options {
			option(p)
		}
		h.add(p)
	}
	return h.after(23 * time.Second)
}

// deploy replaces a machine, and returns how long it took until every proxy had only the new one.
func (h *history) deploy(old, next canary.Row) time.Duration {
	h.t.Helper()
	begun := h.Now()
	h.write(next, false)
	h.after(5*ms).set(old, nil)
	for slices.ContainsFunc(h.proxies, func(p *proxy) bool { return p.has[next] == nil || p.has[old] != nil }) && h.Now() < begun+time.Minute {
		h.after(10 * ms)
	}
	return h.Now() - begun
}

var badOutsides = map[string]func(*history){
	"30 % loss":            func(h *history) { h.outside.loss = 0.3 },
	"a full link":          func(h *history) { h.outside = outside{queue: 400 * ms, backlog: 20 * time.Second} },
	"a frozen router":      func(h *history) { h.outside.frozen = true },
	"a router cut off":     func(h *history) { h.outside.cutOffHome = true },
	"a router that's gone": func(h *history) { h.routers[0].crash(time.Hour) },
}

func TestTheOutsideDelaysADeployByLittleMoreThanASecond(t *testing.T) {
	for name, spoil := range badOutsides {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var worst time.Duration
			for seed := range *seeds / 5 {
				rnd := rand.New(rand.NewPCG(seed, 85))
				h := farHome(t, seed, 1+rnd.IntN(4), asEdge(pick(rnd, 0, 0, 400*ms, 2*time.Second)))
				h.served = apiB.Topic
				old := rowOf(1, "w", "api", "first")
				good := h.deploy(apiB, old)
				spoil(h.after(5 * time.Second))
				for i := range 10 {
					next := rowOf(1, "w", "api", fmt.Sprint("m", i))
					idle := 2*h.p(1).reloadTime + time.Duration(rnd.IntN(3000))*ms // as on the good day, no canary is busy
					delay := h.after(idle).deploy(old, next) - good
					if delay > 1500*ms {
						t.Errorf("seed %d: deploy %d came %v later than on a good day, with reloads of %v", seed, i, delay, h.p(1).reloadTime)
					}
					worst = max(worst, delay)
					old = next
				}
			}
			t.Logf("at most %v later", worst)
		})
	}
}

func TestABadRowCostsTwoProxiesBehindOtherRegionsMachines(t *testing.T) {
	h := farHome(t, 1, 4)
	h.outside.backlog = 20 * time.Second
	h.write(apiB, true)
	h.after(time.Minute).wantLost("b1", "b2")
}

// threeRegions begins a history with four proxies in each region.
func threeRegions(t *testing.T, k kind, options ...func(*proxy)) *history {
	return beginHomes(t, k, "a1 a2 a3 a4 b1 b2 b3 b4 c1 c2 c3 c4", options...)
}

var allOfA = []string{"a1", "a2", "a3", "a4"}

func TestAHoldAtHomeSurvivesRestartsOfRouterAndProxies(t *testing.T) {
	h := threeRegions(t, hangs)
	h.write(jobA, true)
	h.after(5*time.Second).wantLost("a1", "a2").routers[0].crash(3 * time.Second)
	h.after(time.Minute).wantLost("a1", "a2").wantHolds("jobA [a1 a2] alarm")
	h.p(3).file = nil
	h.p(3).restart(time.Second)
	h.p(4).restart(time.Second)
	h.after(time.Minute).wantLost("a1", "a2")
	h.write(jobA, false)
	h.after(time.Minute).wantHolds().wantEverywhere(jobA)
}

func TestARowThatHurtsAfterTheCheckStaysAtHome(t *testing.T) {
	for _, k := range []kind{hangs, crashes, fails} {
		for _, restarts := range []time.Duration{0, 300 * ms} {
			t.Run(fmt.Sprint(k, " ", restarts), func(t *testing.T) {
				h := threeRegions(t, k, func(p *proxy) { p.hangsAfter, p.restarts = 20*ms, restarts })
				h.add(&proxy{name: "p1", kind: k, hangsAfter: 20 * ms, apps: homeApps, delay: ms})
				h.after(time.Second).write(jobA, true)
				h.newest[jobA].spell.excusedAtHome = true
				abroad := func() []string { return h.names(func(p *proxy) bool { return p.home != "r0" && p.bad > 0 }) }
				h.after(time.Minute).want("proxies with the row abroad", abroad(), []string(nil))
				h.routers[0].crash(time.Second)
				h.after(time.Minute).want("proxies with the row abroad, after a restart", abroad(), []string(nil))
			})
		}
	}
}

func TestARowThatCostsItsHomeWithoutARouterStaysThere(t *testing.T) {
	h := threeRegions(t, hangs)
	h.routers[0].crash(30 * time.Second)
	h.after(5*time.Second).write(jobA, true)
	h.newest[jobA].spell.excusedAtHome = true
	h.after(5*time.Minute).wantLost(allOfA...).want("alarms", h.reached["an alarm"], 1)
}

func TestARowThatFreezesWholeProxiesCostsOnlyItsHome(t *testing.T) {
	h := threeRegions(t, hangs)
	for _, p := range h.proxies {
		p.catalogRuns = false
	}
	h.write(jobA, true)
	h.newest[jobA].spell.excusedAtHome = true
	h.after(5 * time.Minute).wantLost(allOfA...)
}

func TestAChangeGoesAbroadASecondAfterItsHome(t *testing.T) {
	h := beginHomes(t, hangs, "a1 a2 b1")
	next := rowOf(0, "w", "job", "next")
	h.write(next, false)
	h.after(50*ms).wantAt(next, "a1", "a2")
	h.after(900*ms).wantAt(next, "a1", "a2")
	h.after(200*ms).wantAt(next, "a1", "a2", "b1")

	h.served = jobA.Topic
	last := rowOf(0, "w", "job", "last")
	h.write(last, false)
	h.set(jobA, nil)
	h.after(50*ms).wantEverywhere(jobA).wantAt(last, "a1", "a2")
	h.set(next, nil) // the last machine that b1 has
	h.after(50 * ms).wantEverywhere(next).wantEverywhere(last)
}

func TestAChangeGoesAbroadAlthoughItsCanaryIsAlwaysLate(t *testing.T) {
	h := beginHomes(t, hangs, "a1 b1", only("a", func(p *proxy) { p.checkTime = 1500 * ms }))
	h.every(time.Second, 30, func(int) { h.write(logA, false) })
	h.write(jobA, false)
	h.after(15 * time.Second).wantEverywhere(jobA)
	h.after(30 * time.Second).wantEverywhere(logA).wantHolds()
}

func TestAFixGoesAbroadWithoutTheRowThatCostItsHome(t *testing.T) {
	h := beginHomes(t, hangs, "a1 a2 b1", func(p *proxy) { p.hangsAfter = 20 * ms })
	h.write(jobA, true)
	h.newest[jobA].spell.excusedAtHome = true
	h.after(5*time.Second).wantLost("a1", "a2").write(jobA, false)
	h.p(1).file = nil
	h.p(1).restart(time.Second)
	h.after(30 * time.Second).wantLost("a2").wantEverywhere(jobA).wantHolds()
}

func TestABadRowStaysHeldWhenTheMachineThatSoakedBeforeItEnds(t *testing.T) {
	for _, changesAgain := range []bool{false, true} {
		h := beginHomes(t, hangs, "a1 b1")
		brief := rowOf(0, "w", "job", "brief")
		h.write(brief, false)
		h.after(50*ms).write(jobA, true)
		h.after(200*ms).set(brief, nil)
		if changesAgain {
			h.write(jobA, true)
		}
		h.after(time.Minute).wantLost("a1")
	}
}

// p1 has seen a machine move. It changes to a router that holds the move, and the machine moves back.
func TestAProxyThatChangesItsRouterFollowsAMachineBack(t *testing.T) {
	for name, test := range map[string]func(h *history, moveBack, changeRouter func()){
		"during a hold": func(h *history, moveBack, changeRouter func()) {
			h.write(rowOf(0, "w", "job", "new"), false)
			h.after(time.Second)
			moveBack()
			changeRouter()
		},
		"after the list": func(h *history, moveBack, changeRouter func()) {
			h.regions[0].reconnect(10 * ms) // so p1 cannot resume
			changeRouter()
			moveBack()
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{newHomeWorld(1, 2, ""), t}
			p := h.add(&proxy{name: "p1", kind: unchecked, apps: slices.Clone(homeApps), delay: ms})
			canary := h.add(&proxy{name: "p2", kind: hangs, apps: slices.Clone(homeApps), delay: ms, firstRouter: 1, patience: canary.MaxPatience})
			first := h.after(23 * time.Second).newest[jobA]
			canary.reloadTime = time.Minute
			h.write(jobA, false)
			h.after(100*ms).wantAt(jobA, "p1", "p2")
			test(h, func() { h.set(jobA, first) }, func() {
				p.lost(p.conn)
				h.after(time.Second)
			})
			h.after(2*time.Second).want("the machine at p1", p.has[jobA].String(), first.String())
		})
	}
}

func TestAnEndedBootLeavesEveryProxyDuringAHold(t *testing.T) {
	h := beginHomes(t, hangs, "a1 a2 a3 b1 p1", only("p", func(p *proxy) { p.kind = unchecked }))
	h.write(rowOf(0, "w2", "job", "bad"), true)
	h.after(5*time.Second).setEdited(*h.newest[jobA], rebooted)
	h.after(50*ms).want("proxies with the machine", h.names(func(p *proxy) bool { return !p.isSilent() && p.has[jobA] != nil }), []string(nil))
}

func TestAStarvedHostHoldsNothingAtHome(t *testing.T) {
	h := beginHomes(t, hangs, "a1 a2 b1 b2")
	h.starved = true
	h.every(100*ms, 300, func(i int) { h.write([]canary.Row{webA, jobA, webB, apiB}[i%4], false) })
	h.after(time.Minute).want("alarms", h.reached["an alarm"], 0)
	h.wantEverywhere(jobA).wantEverywhere(apiB)
}

// Each proxy switches between nodes that lag, and the router, while one machine keeps changing.
func TestAChangeOfSourceNeverMovesAMachineBack(t *testing.T) {
	t.Parallel()
	for seed := *firstSeed; seed < *firstSeed+*seeds/2; seed++ {
		rnd := rand.New(rand.NewPCG(seed, 86))
		h := farHome(t, seed, 2)
		h.outside.queue = pick(rnd, 0, time.Second, 4*time.Second)
		had := map[*proxy]int{}
		for range 300 {
			switch p := pick(rnd, h.proxies...); rnd.IntN(20) {
			case 0:
				p.watchNode(pick(rnd, ms, 500*ms, 5*time.Second))
			case 1:
				if p.node != nil {
					p.loseNode()
				}
			case 2, 3, 4, 5:
				h.write(apiB, false)
			}
			for _, p := range h.after(50 * ms).proxies {
				if p.has[apiB] == nil || p.has[apiB].number < had[p] {
					t.Fatalf("seed %d: at %v, %s has %v after write %d", seed, h.Now(), p.name, p.has[apiB], had[p])
				}
				had[p] = p.has[apiB].number
			}
		}
		h.after(time.Minute).wantEverywhere(apiB)
	}
}

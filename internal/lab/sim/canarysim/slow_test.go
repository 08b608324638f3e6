package canarysim

import (
	"testing"
	"time"
)

// slow begins a history in which six proxies take some time for each check, and all are late
// with the answer to a ping.
func slow(t *testing.T, checkTime time.Duration) *history {
	h := begin(t, 6, hangs)
	for _, p := range h.proxies {
		p.checkTime = checkTime
	}
	return h.after(8500 * ms) // the ping was sent 1.5 s ago
}

func TestABadRowCostsTwoProxiesAlsoIfAllAreLate(t *testing.T) {
	h := slow(t, 3*time.Second)
	h.write(x, true)
	h.after(time.Minute).wantLost("p1", "p2")
}

func TestProxiesKnowThatAnAppWaitsForLateCanaries(t *testing.T) {
	h := slow(t, 5*time.Second)
	h.write(x, false)
	h.after(3*time.Second).wantHolds().want("age of a", h.p(3).age("a").Round(time.Second), 3*time.Second)
	h.after(6*time.Second).wantEverywhere(x).want("age of a", h.p(3).age("a"), time.Duration(0))
}

func TestALateProxyCanBeTheSecond(t *testing.T) {
	h := slow(t, 2*time.Second).after(time.Second)
	h.p(1).hung = true
	h.write(x, false)
	h.after(5 * time.Second).wantEverywhere(x)
}

func TestChangesWaitOnceForCanariesThatAllHang(t *testing.T) {
	h := slow(t, time.Hour)
	dns := h.join("dns", unchecked, ms)
	h.after(500*ms).write(x, false)
	h.after(7*time.Second).want("x at dns", dns.has[x].String(), "nothing")
	h.after(1100 * ms).wantEverywhere(x)
	h.write(z, false)
	h.after(20 * ms).wantEverywhere(z)
}

func TestNoOtherAppWaitsIfABadRowCostsTheOnlyTwoCanaries(t *testing.T) {
	for _, k := range []kind{hangs, crashes} {
		h := begin(t, 2, k)
		h.join("dns", unchecked, ms)
		h.after(time.Second).write(x, true)
		h.after(1300*ms).write(z, false)
		h.after(20*ms).wantLost("p1", "p2").wantEverywhere(z)
	}
}

func TestRestartedCanariesThatNeverAnswerStopNoApp(t *testing.T) {
	h := slow(t, time.Hour)
	h.join("dns", unchecked, ms)
	h.every(3*time.Second, 10, func(i int) { h.proxies[i%6].restart(0) })
	h.after(5*time.Second).write(x, false)
	h.after(11 * time.Second).wantEverywhere(x)
}

// cutOff begins a history in which the connections of six canaries have just ended, and that of a
// proxy without a check has not.
func cutOff(t *testing.T) (h *history, dns *proxy) {
	h = begin(t, 6, hangs)
	dns = h.join("dns", unchecked, ms)
	for _, p := range h.after(time.Second).proxies[:6] {
		p.stop()
	}
	return h.after(time.Second), dns
}

func TestABadRowCostsTwoProxiesAlsoIfAllReconnect(t *testing.T) {
	h, _ := cutOff(t)
	h.write(x, true)
	for _, p := range h.after(5 * time.Second).proxies {
		p.start()
	}
	h.after(time.Minute).wantLost("p1", "p2")
}

func TestChangesWaitOnceForCanariesThatAreAllGone(t *testing.T) {
	h, dns := cutOff(t)
	h.write(x, false)
	h.after(8*time.Second).want("x at dns", dns.has[x].String(), "nothing")
	h.after(1100 * ms).wantEverywhere(x)
	h.write(z, false)
	h.after(20 * ms).wantEverywhere(z)
}

// restarted begins a history in which a bad row has cost two of six proxies, and the router has
// restarted. So far only a proxy without a check has come back.
func restarted(t *testing.T) (h *history, dns *proxy) {
	h = waiting(t, 6, hangs)
	dns = h.join("dns", unchecked, ms)
	h.after(20 * time.Second).routers[0].crash(time.Second)
	for _, p := range h.proxies[2:6] {
		p.stop()
	}
	return h.after(6 * time.Second), dns
}

func TestARouterThatRestartsWaitsForItsCanaries(t *testing.T) {
	h, _ := restarted(t)
	for _, p := range h.proxies[2:6] {
		p.start()
	}
	h.p(1).reconnectHung()
	h.p(2).reconnectHung()
	h.after(time.Minute).wantLost("p1", "p2")
}

func TestARouterThatRestartsWaitsOnceForCanariesThatStayAway(t *testing.T) {
	h, dns := restarted(t)
	h.write(z, false)
	h.after(4*time.Second).want("z at dns is new", dns.has[z] == h.newest[z], false)
	h.after(1100*ms).want("z at dns is new", dns.has[z] == h.newest[z], true)
}

func TestChangesDoNotWaitAgainWhenTheConnectionsOfSilentCanariesEnd(t *testing.T) {
	h := slow(t, time.Hour)
	dns := h.join("dns", unchecked, ms)
	for _, p := range h.after(13 * time.Second).proxies[:6] {
		p.stop()
	}
	h.after(time.Second).write(x, false)
	h.after(20*ms).want("x at dns is new", dns.has[x] == h.newest[x], true)
}

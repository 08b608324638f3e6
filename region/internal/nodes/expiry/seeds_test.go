package expiry_test

import (
	"testing"
	"time"
)

// expiredWithin is the longest time from a host's end to its expiry, while a router runs.
const expiredWithin = noticeWithin + time.Minute + 2*time.Second

func TestAGroupThatLosesAHostEveryFortySecondsIsReadyWithEachSuccessor(t *testing.T) {
	for _, size := range []int{2, 4, 12} {
		playSeeds(t, size, func(g *group) {
			for range 20 {
				g.on(0)[g.rand.IntN(size)].vanished = true
				gap := (noticeWithin + g.upTo(20*time.Second)).Truncate(time.Second) + time.Second
				g.pass(gap)
				if size > 2 {
					g.want(0, true, 1, 3)
				}
				g.join(0)
				g.pass(40*time.Second - gap)
				g.want(0, true, 0, 2)
			}
			g.pass(expiredWithin)
			g.want(0, true, 0, 1)
		})
	}
}

func TestHalfOfAGroupIsReadyAfterAMinuteAndSpillsUntilTheOtherHalfIsReplaced(t *testing.T) {
	playSeeds(t, 8, func(g *group) {
		for _, h := range g.hosts[:4] {
			h.vanished = true
		}
		g.pass(55 * time.Second)
		g.want(0, false, 4, 4)
		g.pass(expiredWithin - 55*time.Second)
		g.want(0, true, 4, 4)
		g.join(0)
		g.pass(30 * time.Second)
		g.want(0, true, 3, 3)
		g.join(0)
		g.join(0)
		g.pass(7 * time.Minute)
		g.want(0, true, 1, 2) // a host that has joined together with another may overlook it, as the guide says
		for _, h := range g.hosts[4:9] {
			if h.missed() != 1 {
				g.t.Errorf("%s has seen both hosts join, and misses %d hosts; want 1", h.name, h.missed())
			}
		}
		g.pass(2 * time.Minute)
		g.want(0, true, 0, 0)
	})
}

func TestOnlyTheSideOfAPartitionThatARouterReachesExpiresTheOther(t *testing.T) {
	for routerSide := range 2 {
		playSeeds(t, 5, func(g *group) {
			g.routerSide = routerSide
			g.hosts[0].side = 1
			g.hosts[1].side = 1
			g.pass(expiredWithin)
			g.join(1)
			g.pass(11 * time.Minute)
			if routerSide == 1 {
				g.want(0, true, 2, 2)
				g.want(1, true, 0, 0)
			} else {
				g.want(0, true, 0, 0)
				g.want(1, false, 3, 3)
			}
			for _, h := range g.hosts {
				h.side = 0
			}
			g.pass(2 * time.Second)
			g.want(0, true, 0, 0)
		})
	}
}

func TestWithoutRoutersNobodyExpiresAndTheFirstReportSuffices(t *testing.T) {
	playSeeds(t, 4, func(g *group) {
		g.routerSide = -1
		for range 6 {
			g.on(0)[0].vanished = true
			g.pass(20 * time.Second)
			g.join(0)
			g.pass(2 * time.Minute)
		}
		g.want(0, false, 6, 6)
		g.routerSide = 0
		g.pass(reportEvery + 2*time.Second)
		g.want(0, true, 0, 0)
	})
}

package expiry_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/readiness"
)

const (
	noticeWithin = 8 * time.Second // the time in which membership notices a death
	reportEvery  = 15 * time.Second
)

// group simulates an autoscaling group in steps of a second. Each host runs the rules of expiry and readiness.
type group struct {
	t    *testing.T
	rand *rand.Rand

	now, nextReport time.Duration
	hosts           []*host // the oldest first, vanished ones included
	routerSide      int     // the side of a partition that the router reaches; -1 while it is down
}

type host struct {
	*expiry.Core
	name      record.Node
	started   time.Duration
	side      int
	vanished  bool
	ready     bool
	everReady bool
	aliveTo   map[record.Node]time.Duration // until when membership takes each known host for alive
}

// playSeeds runs a scenario with several seeds, on a group that has been up for some minutes.
func playSeeds(t *testing.T, size int, scenario func(*group)) {
	for seed := range seeded.Range(t, 3) {
		t.Run(fmt.Sprintf("hosts=%d/seed=%d", size, seed), func(t *testing.T) {
			g := &group{t: t, rand: rand.New(rand.NewPCG(seed, 0))}
			g.nextReport = g.upTo(reportEvery)
			for range size {
				g.join(0)
			}
			g.pass(time.Minute)
			scenario(g)
		})
	}
}

func (g *group) upTo(d time.Duration) time.Duration { return time.Duration(g.rand.Int64N(int64(d))) }

func (g *group) join(side int) {
	g.hosts = append(g.hosts, &host{
		Core: expiry.NewCore(limits, nil), name: record.Node(fmt.Sprintf("%04x-%d", g.rand.Uint32N(1<<16), len(g.hosts))),
		started: g.now, side: side, aliveTo: map[record.Node]time.Duration{},
	})
}

// on returns the running hosts of a side.
func (g *group) on(side int) []*host {
	return slices.DeleteFunc(slices.Clone(g.hosts), func(h *host) bool { return h.vanished || h.side != side })
}

func (g *group) pass(d time.Duration) {
	for end := g.now + d; g.now < end; {
		g.now += time.Second
		for side := range 2 {
			peers := g.on(side)
			for _, i := range g.rand.Perm(len(peers)) {
				g.step(peers[i], peers)
			}
		}
		if g.now >= g.nextReport {
			g.nextReport += reportEvery
			for _, h := range g.on(g.routerSide) {
				h.Watched()
			}
		}
	}
}

// step lets a host hear its peers. It learns of all hosts whose rows one of them has.
func (g *group) step(h *host, peers []*host) {
	asked := peers[g.rand.IntN(len(peers))]
	for name := range asked.aliveTo {
		if _, knows := h.aliveTo[name]; !knows {
			h.aliveTo[name] = 0
		}
	}
	answers := map[record.Node]readiness.Answer{}
	for _, p := range peers {
		h.aliveTo[p.name] = g.now + time.Second + g.upTo(noticeWithin-time.Second)
		answers[p.name] = readiness.Answer{CaughtUp: true, Fit: p.everReady}
	}
	delete(h.aliveTo, h.name)
	known := slices.Sorted(maps.Keys(h.aliveTo))
	var absent []expiry.Absent
	var live []record.Node
	for _, name := range known {
		if g.now < h.aliveTo[name] {
			live = append(live, name)
		} else {
			absent = append(absent, expiry.Absent{Name: name})
		}
	}
	h.Step(g.now-h.started, absent, live)
	h.Adopt(asked.Silences(slices.DeleteFunc(h.Absent(), h.Retired)))
	if slices.ContainsFunc(live, h.Expired) {
		g.t.Fatalf("at %v, a live host has expired at %s", g.now, h.name)
	}
	known = slices.DeleteFunc(known, h.Expired)
	h.ready = readiness.Judge(readiness.Round{Known: known, Answers: answers, LastNode: true}).Fit
	h.everReady = h.everReady || h.ready
}

// missed counts the hosts that cause a spill at h.
func (h *host) missed() int { return len(slices.DeleteFunc(h.Absent(), h.Retired)) }

// want checks for all hosts of a side whether they are ready, and between how many hosts they miss.
func (g *group) want(side int, ready bool, least, most int) {
	g.t.Helper()
	for _, h := range g.on(side) {
		if h.ready != ready || h.missed() < least || h.missed() > most {
			g.t.Fatalf("at %v, %s misses %d hosts and ready is %v; want %d to %d, and %v", g.now, h.name, h.missed(), h.ready, least, most, ready)
		}
	}
}

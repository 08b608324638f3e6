package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// fate is the truth about a machine in an outage of Firebreak.
type fate struct {
	*regionv1.Machine
	shortLived bool
	off        bool // its host has no power
	refuses    bool
	since      time.Time // of the last change of those two, of the proxy's network, or of the catalog
	faultAt    time.Time // when the present fault began

	silentAt  time.Time // when its host last was off for so long that this may count
	wasSilent bool      // its host was off for so long that this must count, and its port has not been open since
	mayBeDead bool      // it has had a fault that may count until it is confirmed
	isDead    bool      // it has had one that must
}

// TestSeedsOfAnOutage stops all nodes and routers, and then lets hosts, ports, the proxy's network and
// the catalog itself fail at random. The pool must follow the truth.
func TestSeedsOfAnOutage(t *testing.T) {
	for seed := range seeded.Range(t, 40) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p := newProbed(t, listening("1", onShortLivedHost), listening("2", onShortLivedHost), listening("3"), listening("4"))
			p.stopEverything()
			var fates []*fate
			for i, m := range p.atHome {
				fates = append(fates, &fate{Machine: m, shortLived: i < 2, since: p.now})
			}
			for range 12 {
				p.happen(random, fates)
				for range []int{1, 3, 10, 20, 80}[random.IntN(5)] {
					p.run(time.Second)
					for _, f := range fates {
						p.checkFate(f)
					}
				}
			}
			p.startNodes()
			p.wantPool("1 2 3 4")
			if most := p.busiestSecond(); most > 25 {
				t.Errorf("%d connections began in a second, for five machines", most)
			}
		})
	}
}

func (p *probed) happen(random *rand.Rand, fates []*fate) {
	f := fates[random.IntN(len(fates))]
	switch event := random.IntN(8); {
	case event == 0 || p.cutOff:
		p.cutOff = !p.cutOff
	case event == 1:
		p.run(2 * time.Second) // it saves its findings
		p.restart()
	default:
		wasOff := f.off
		f.off = !wasOff && event%3 == 0
		f.refuses = !f.refuses && !f.off && (!wasOff || event%2 == 1)
		f.since = p.now
		f.faultAt = p.now
		p.setPower(!f.off, f.Machine)
		p.closed[f.Addresses[0]+":80"] = f.refuses
		return
	}
	for _, f := range fates {
		f.since = p.now
	}
}

func (p *probed) checkFate(f *fate) {
	p.t.Helper()
	steady := p.now.Sub(f.since)
	faulty := p.now.Sub(f.faultAt)
	if f.off && faulty >= 2*time.Second {
		f.silentAt = p.now
	}
	if !f.off && !f.refuses && !p.cutOff && steady >= 3*time.Second {
		f.silentAt = time.Time{}
	}
	f.wasSilent = f.wasSilent && (f.off || f.refuses) || !p.cutOff && f.off && steady >= 9*time.Second
	f.mayBeDead = f.mayBeDead || f.refuses && !f.silentAt.IsZero() || f.off && f.shortLived && faulty >= 55*time.Second
	f.isDead = f.isDead || !p.cutOff && (f.refuses && f.wasSilent && steady >= 3*time.Second || f.off && f.shortLived && steady >= 65*time.Second)
	best, _, _ := strings.Cut(p.pool(), "/")
	serves := slices.Contains(strings.Fields(best), f.Id)
	switch {
	case f.isDead && slices.Contains(strings.Fields(p.pool()), f.Id):
		p.t.Fatalf("the pool %q has machine %s, whose address was dead: %+v", p.pool(), f.Id, *f)
	case p.cutOff:
	case serves && (f.refuses && steady >= 9*time.Second || f.off && steady >= 7*time.Second):
		p.t.Fatalf("the pool %q prefers machine %s: %+v", p.pool(), f.Id, *f)
	case !serves && !f.off && !f.refuses && !f.mayBeDead && steady >= 3*time.Second:
		p.t.Fatalf("the pool %q avoids machine %s, which runs: %+v", p.pool(), f.Id, *f)
	}
}

//go:build alone

package deadlock

import (
	"fmt"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// accident is a bad row of an app of its own.
type accident struct {
	app    string
	region fleet.Region
	bug    bug
	isNew  bool // no proxy has asked for the app before, and none of its home is asked for it
}

var accidents = []accident{
	{"at-once", badRegion, atOnce, false},
	{"after-check", badRegion, afterCheck, false},
	{"at-request", badRegion, atRequest, false},
	{"on-demand", badRegion, atOnce, true},
	{"without-proxies", bareRegion, atOnce, false},
}

const (
	maxRestarts = 2 // of one proxy, for one row
	maxTesters  = 2 // of a row whose region has no proxy: one for each router
)

// The bad rows stay, and users keep asking for their apps. So each accident also shows that the earlier
// ones outlast further restarts, and the routers' patience.
func TestARowThatHangsProxiesStaysInItsRegion(t *testing.T) {
	w := newWorld(t)
	for i, a := range accidents {
		w.play(a)
		w.judge(accidents[:i+1])
	}
	harness.Check(t, backoff.Wait(t.Context(), patience.Retry)) // nothing shows that a proxy has decided against a third try
	w.deploy(bareRegion, "last")
	w.judge(accidents)
}

// play returns once the row has hung its victims twice, and every proxy serves a new machine of another app.
func (w *world) play(a accident) {
	w.t.Log("the accident", a.app)
	asked := w.proxies[proxiesOfRegion:]
	if !a.isNew {
		w.deploy(a.region, a.app)
		asked = w.proxies
	}
	before := map[*proxy]int64{}
	for _, p := range w.proxies {
		before[p] = p.restarts.Load()
	}
	bad := w.publish(a.region, a.app, string(a.bug))
	w.keepAsking(a.app, asked)
	harness.Await(w.t, "the victims have been restarted twice", func() error {
		victims := w.victims(a)
		if len(victims) == 0 || a.region == badRegion && len(victims) < proxiesOfRegion {
			return fmt.Errorf("%d proxies have loaded the row", len(victims))
		}
		for _, p := range victims {
			if n := p.restarts.Load() - before[p]; n < maxRestarts {
				return fmt.Errorf("%s has had %d restarts", p.Name, n)
			}
		}
		return nil
	})
	w.deploy(a.region, "other-"+string(a.region))
	w.awaitRouters("the routers hold "+bad, func(list *routerv1.ListCanariesResponse) bool {
		return slices.ContainsFunc(list.GetHolds(), func(h *routerv1.Hold) bool { return h.GetMachine() == bad })
	})
}

// victims returns the proxies that have loaded the row, and ends the test if it has spread too far.
func (w *world) victims(a accident) []*proxy {
	w.t.Helper()
	victims := slices.DeleteFunc(slices.Clone(w.proxies), func(p *proxy) bool { return p.loads(a.app) == 0 })
	for i, p := range victims {
		if a.region == bareRegion && i >= maxTesters || a.region != bareRegion && p.Home != string(a.region) {
			w.t.Fatalf("the bad row of %s has reached %s", a.app, p.Name)
		}
	}
	return victims
}

// judge checks that only the rows so far have restarted proxies, and each at most twice.
func (w *world) judge(played []accident) {
	w.t.Helper()
	allowed := map[*proxy]int64{}
	for _, a := range played {
		for _, p := range w.victims(a) {
			allowed[p] += maxRestarts
			if n := p.loads(a.app); n > maxRestarts {
				w.t.Fatalf("%s has loaded the bad row of %s %d times", p.Name, a.app, n)
			}
		}
	}
	for _, p := range w.proxies {
		if n := p.restarts.Load(); n > allowed[p] {
			w.t.Fatalf("%s has had %d restarts, want at most %d", p.Name, n, allowed[p])
		}
	}
}

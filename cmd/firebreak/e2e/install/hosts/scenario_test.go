//go:build idle

package hosts

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
)

func TestTheGuidesToDockerAndEdgesWorkAsPasted(t *testing.T) {
	w := newWorld(t, "iad")
	iad := w.regions[0]
	for _, h := range iad.workers {
		w.dockerRun(h, "web")
	}
	w.await(w.first, w.manual.where, "iad", "live")
	if got := w.paste(w.first, w.manual.curl, "edge-1", iad.edge.IP); !strings.HasPrefix(got, "web iad/") {
		t.Errorf("curl prints %q", got)
	}
	must(t, w.judge([]fleet.App{"web"}).Check())
	w.awaitHealthy()
}

// newShop returns a fleet of two regions, whose workers all run shop.
func newShop(t *testing.T) (w *world, iad, fra *region) {
	w = newWorld(t, "iad", "fra")
	for _, r := range w.regions {
		deploy(r, v1).play(w)
	}
	return w, w.regions[0], w.regions[1]
}

func TestARollingDeployWithComposeFailsNoRequest(t *testing.T) {
	w, iad, fra := newShop(t)
	results := w.judge(shopApps, deploy(iad, v2), deploy(fra, v2))
	must(t, results.Check())
	answered := map[judge.Machine]bool{}
	for _, r := range results {
		answered[r.Machine] = true
	}
	if want := 2 * len(shopApps) * len(w.regions) * workersPerRegion; len(answered) != want {
		t.Errorf("want answers of all %d old and new containers, got %v", want, answered)
	}
	w.awaitHealthy()
}

func TestABadDeployFailsNoRequestInAnotherRegion(t *testing.T) {
	w, iad, fra := newShop(t)
	results := w.judge(shopApps, deploy(iad, broken))
	if results.Where(through(iad)).Count().Failed == 0 {
		t.Error("the deploy has done no harm in its own region")
	}
	must(t, results.Where(through(fra)).Check())
	if counts := results.Where(through(fra)).Count(); counts.LeftRegion > 0 {
		t.Errorf("at the proxy of the healthy region: %v", counts)
	}
}

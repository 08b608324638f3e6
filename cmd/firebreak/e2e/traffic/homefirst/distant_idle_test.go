//go:build idle

package homefirst

import (
	"slices"
	"testing"
	"time"
)

// maxSpread is how much the median deploy at one proxy may depend on the router.
const maxSpread = 50 * time.Millisecond

func TestDeploysComeInTimeWhereverTheRouterIs(t *testing.T) {
	const rounds = 6 // of two deploys
	healthy := func(_ *world, _ *distant, deploy func()) { twice(deploy) }
	medians := map[string][]time.Duration{} // by proxy
	measure := func(d *distant, name string, play func(*world, *distant, func())) {
		d.subtest(name, func(w *world) {
			d.awaitRouter(w)
			var samples []delays
			play(w, d, func() {
				for range rounds {
					samples = append(samples, d.deploy(w, maxDeployDelay))
				}
			})
			typical := d.summarize(samples, median)
			for i, f := range d.fronts {
				medians[f.name] = append(medians[f.name], typical.deploy[i])
			}
		})
	}
	t.Run("near", func(t *testing.T) {
		measure(newDistant(t, time.Millisecond), "healthy", healthy)
	})
	t.Run("150 ms away", func(t *testing.T) {
		d := newDistant(t, distantRoundTrip)
		measure(d, "healthy", healthy)
		measure(d, "frozen", frozen("global", "router"))
		measure(d, "gone", gone)
	})
	for proxy, times := range medians {
		t.Logf("the median deploy at %s, with a router that is near, far, frozen and gone: %v", proxy, times)
		if spread := slices.Max(times) - slices.Min(times); spread > maxSpread {
			t.Errorf("these differ by %v, want at most %v", spread, maxSpread)
		}
	}
}

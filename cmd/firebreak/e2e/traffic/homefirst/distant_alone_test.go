//go:build alone

package homefirst

import "testing"

func TestADistantRouterThatFailsHardlyDelaysDeploys(t *testing.T) {
	d := newDistant(t, distantRoundTrip)
	defer func() { t.Log("the slowest deploy / new app, in seconds:\n" + d.table()) }()
	d.measureGoodDay()
	for _, c := range conditions {
		d.subtest(c.name, func(w *world) {
			d.awaitRouter(w)
			d.measure(w, c)
		})
	}
}

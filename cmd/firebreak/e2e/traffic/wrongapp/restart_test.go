//go:build integration

package wrongapp

import (
	"errors"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
)

func TestADisplacementOutlastsItsCauseAndARestart(t *testing.T) {
	w := newWorld(t, 3)
	first, second, dead := w.workers[0], w.workers[1], w.workers[2]
	start(w.workers...)
	api := w.run("api", "api")
	stale := dead.list(api)
	w.keeps(stale)
	w.awaitNodes(stale, true, first, second)
	w.release(stale)
	dead.losePower()
	billing := w.replace(api, "billing")
	taker := second.list(billing)
	w.awaitNodes(stale, false, first, second) // each must notice the death while billing runs
	w.drops(stale)
	second.unlist(billing)
	w.drops(taker)
	w.restart(first.node, second.node)
	w.catchUp(first)
	w.catchUp(second)
}

func TestARouterLearnsOfAnEndThatItMissedWhileNoNodeIsReady(t *testing.T) {
	w := newWorld(t, 3)
	first, second, dead := w.workers[0], w.workers[1], w.workers[2]
	start(w.workers...)
	web := w.run("web", "web")
	stale := first.list(web)
	w.keeps(stale)
	w.catchUp(dead)
	w.release(stale)
	dead.losePower()
	harness.Check(t, w.Pause(w.router, true))
	first.stop()
	second.stop()
	first.unlist(web)
	w.replace(web, private)
	first.list(w.run("api", "api"))
	start(first, second)
	until(t, "the node has withdrawn the machine", func() error {
		routes, err := (&node{RegionServiceClient: w.Region(second.node)}).routes(t.Context())
		if routes[stale] {
			return errors.New("it is still there")
		}
		return err
	})
	harness.Check(t, w.Pause(w.router, false))
	w.catchUp(first)
	w.drops(stale)
}

//go:build idle

package routes

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var (
	others      = flag.Int("others", 2000, "time new routes beside this number of others, each with an app of its own")
	withPrivate = flag.Bool("private", false, "time them at proxies that also serve every app on the private listener")
)

func TestANewRouteIsServedInTime(t *testing.T) {
	w := newWorld(t, real.Config{})
	address := startServer(t, "other", "")
	var machines []*regionv1.Machine
	for i := range *others {
		app := fmt.Sprint("other", i)
		machines = append(machines, machineAt(t, address, app, "", app+"."+secure))
	}
	for batch := range slices.Chunk(machines, 200) {
		w.publish(t, home, batch...)
	}
	for _, kind := range kinds {
		t.Run(string(kind), func(t *testing.T) {
			f := w.startFront(t, kind, func(cfg *realproxy.Config) {
				if !*withPrivate {
					cfg.Routes.Private = ""
				}
			})
			missing := machines
			harness.Await(t, "the other routes", func() error {
				for ; len(missing) > 0; missing = missing[1:] {
					if err := f.https.check(request{host: missing[0].App + "." + secure}, "other"); err != nil {
						return err
					}
				}
				return nil
			})
			f.timeNewRoutes(t, home, 2*time.Second)
			f.timeNewRoutes(t, abroad, 30*time.Second)
		})
	}
}

// timeNewRoutes publishes five new apps, each as soon as the one before has answered over HTTPS.
func (f *front) timeNewRoutes(t *testing.T, region fleet.Region, limit time.Duration) {
	const rounds = 5
	edgeBefore, _ := real.Usage(f.EdgePID())
	proxyBefore, _ := real.Usage(f.ProxyPID())
	for i := range rounds {
		app := fmt.Sprintf("%s-%s-%d", f.kind, region, i)
		r := request{host: app + "." + secure}
		m := startMachine(t, app, "", r.host)
		begun := time.Now()
		f.world.publish(t, region, m)
		poll := exectest.Poll{Within: harness.Patience, Every: 50 * time.Millisecond}
		poll.Until(t, "a new route in "+string(region), func() error { return f.https.check(r, app) })
		if took := time.Since(begun); took > limit {
			t.Errorf("a new route in %s took %v, want at most %v", region, took, limit)
		}
	}
	edge, _ := real.Usage(f.EdgePID())
	proxy, _ := real.Usage(f.ProxyPID())
	t.Logf("CPU time for each route, without child processes: edge %v, proxy %v", (edge-edgeBefore)/rounds, (proxy-proxyBefore)/rounds)
}

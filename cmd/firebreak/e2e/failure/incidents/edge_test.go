//go:build integration

package incidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestEdgesAreExpected(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "g1", "iad/w1", "r1", "e1").start()
	for _, step := range []func(*fleet, *process){refuseToForget, killWithAlarm, startUnready, leaveWithGoodbye, renewWhileConnected, expireAndReconnect} {
		step(f, f.get("e1"))
		f.awaitAllWell()
	}
}

func refuseToForget(f *fleet, edge *process) {
	if r := f.run("edge", "forget", edge.String()); r.Code != 1 || !strings.Contains(r.Err, "is still running") {
		f.t.Errorf("forget an edge that runs: %v", r)
	}
}

// killWithAlarm checks that an alarm stays when its edge dies, also over a restart of the router.
func killWithAlarm(f *fleet, edge *process) {
	repair := breakTemplate(edge)
	f.await("the template fails", f.router, only("e1", alarm.TemplateFails))
	start := kill(edge)
	isWorse := func(s status) error {
		return errors.Join(only("e1", alarm.EdgeGone)(s), has("e1", alarm.TemplateFails)(s))
	}
	before := f.await("the edge is gone, and its template still fails", f.router, isWorse)
	f.restartRouter()
	if first := f.status(); errors.Join(has("e1", alarm.EdgeGone)(first), has("e1", alarm.TemplateFails)(first)) != nil {
		f.t.Fatalf("the router's first status after its restart lacks an alarm of the edge:%v", first)
	}
	after := f.await("the router has found a global node", f.router, isWorse)
	if after.Attention[0].SinceMS != before.Attention[0].SinceMS {
		f.t.Fatalf("the alarm has another start after the router's restart:%v", after)
	}
	repair()
	start()
}

// startUnready starts an edge that cannot write its first file.
func startUnready(f *fleet, edge *process) {
	edge.stop()
	harness.Check(f.t, os.Remove(edge.path("proxy.conf")))
	edge.startWith(strings.Replace(edge.config, "template = [{", `template = [{check = "false", `, 1))
	f.await("the edge is not ready", f.router, has("e1", alarm.NotReady))
	if r := f.run("status"); r.Code != exit.Partial {
		f.t.Errorf("status: %v", r)
	}
	edge.stop()
	edge.start()
}

// renewWhileConnected renews a certificate that the edge's connection goes on using.
func renewWhileConnected(f *fleet, edge *process) {
	edge.stop()
	renew := certifyFor(soonTTL)(edge)
	edge.start()
	f.await("its certificate expires", f.router, only("e1", alarm.CertificateExpires))
	renew()
}

// expireAndReconnect checks that an edge which can no longer connect is missed for that reason.
func expireAndReconnect(f *fleet, edge *process) {
	renew := expire(edge)
	f.restartRouter()
	f.await("the edge is gone for its certificate", f.router, func(s status) error {
		return errors.Join(only("e1", alarm.CertificateExpired)(s), has("e1", alarm.EdgeGone)(s))
	})
	renew()
}

// leaveWithGoodbye runs a catalog, as a proxy does, and ends it.
func leaveWithGoodbye(f *fleet, _ *process) {
	id, err := identity.Load(f.issue(identity.ID{Role: identity.Client, Name: "proxy"}, filepath.Join(f.dir, "proxy"), longTTL, hub))
	harness.Check(f.t, err)
	c, err := catalog.New(catalog.Config{
		Routers: []string{f.router.grpc()}, Client: "proxy", Fleet: fleetName, TLS: id.Client(identity.HasRole(fleetName, identity.Router)),
	})
	harness.Check(f.t, err)
	c.Watch("web")
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	awaitListed := func(want bool) {
		f.await(fmt.Sprint("the proxy is in the roster: ", want), f.router, func(s status) error {
			if got := slices.ContainsFunc(s.Nodes, func(n node) bool { return n.Name == "proxy" }); got != want {
				return fmt.Errorf("in the roster: %t", got)
			}
			return s.isQuiet()
		})
	}
	awaitListed(true)
	cancel()
	harness.Check(f.t, <-ended)
	awaitListed(false)
}

func TestEdgeThatMovesToAnotherRouterIsNoAlarm(t *testing.T) {
	t.Parallel()
	for name, listed := range map[string]bool{"routers list each other": true, "routers list no router": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, "g1", "iad/w1", "r1", "r2", "e1")
			edge, routers := f.get("e1"), f.in(alarm.RoleRouter)
			both := fmt.Sprintf("routers = %s\n", list(routers, (*process).grpc))
			if !listed {
				each(routers, func(r *process) { r.config = strings.Replace(r.config, both, "", 1) })
			}
			f.start()
			for i, from := range routers { // whichever it follows at first, it moves at least once
				start := stop(from)
				f.await("the edge follows the other router", routers[1-i], func(s status) error {
					return errors.Join(only(from.String(), alarm.NodeDown)(s), s.hasAnswersOf([]*process{edge}))
				})
				start()
				f.awaitAllWell()
			}
		})
	}
}

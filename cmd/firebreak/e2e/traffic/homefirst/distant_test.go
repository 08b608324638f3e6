//go:build integration

package homefirst

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// condition is a state of the router, the global node or a link. It lasts until its subtest ends,
// and calls deploy for each deploy that must come in time.
type condition struct {
	name  string
	play  func(w *world, d *distant, deploy func())
	limit time.Duration // for a delay beyond the proxy's time on a good day
}

// The last condition does not end.
var conditions = []condition{
	{"the global node is paused", frozen("global"), maxDeployDelay},
	{"cut off from the home's nodes", cutFromNodes, maxDeployDelay},
	{"frozen", frozen("global", "router"), maxDeployDelay},
	{"gone", gone, maxDeployDelay},
	{"its control file denies the app", deniedApp, maxDeployDelay},
	{"its packets are dropped, and b waits for each deploy", waitsWithoutRouter, maxDeployDelay},
	{"a full link", fullLink, maxDeployDelay},
	{"30 percent loss", lossyLink, maxDeployDelay},
	{"the nodes' port is closed to Envoy's edge", closedNodePort, maxDeployDelay + nodeSilence + patience.Node},
	{"b is drained and a loses power", drainedAndAlone, maxDeployDelay},
}

// nodeSilence is how long a proxy may take to notice that its node no longer answers.
const nodeSilence = 2 * time.Second

func twice(deploy func()) {
	deploy()
	deploy()
}

func frozen(roles ...string) func(*world, *distant, func()) {
	return func(w *world, _ *distant, deploy func()) {
		for _, role := range roles {
			process := w.Operator.Process(role)
			harness.Check(w.t, process.Signal(syscall.SIGSTOP))
			w.t.Cleanup(func() { harness.Check(w.t, process.Signal(syscall.SIGCONT)) })
		}
		twice(deploy)
	}
}

func gone(w *world, d *distant, deploy func()) {
	w.Operator.Kill("router", "global")
	twice(deploy)
	w.Operator.Start(d.t, "global", "router")
}

func deniedApp(w *world, _ *distant, deploy func()) {
	control := w.Operator.Write(w.t, "router-control.toml", fmt.Sprintf("deny_app = [%q]\n", edgeApp))
	w.t.Cleanup(func() { harness.Check(w.t, os.Remove(control)) })
	harness.AwaitCommands(w.t, "the router has read its control file", func() error {
		if r := w.Operator.Try(w.t, "status"); !strings.Contains(r.Out, "deny_app") {
			return errors.New(r.String())
		}
		return nil
	})
	twice(deploy)
}

// maxWaitDelay is what a router that does not answer may add to firebreak wait: about a second.
const maxWaitDelay = 2 * time.Second

// waitsWithoutRouter waits for changes that the proxies have, so it times only the search for the edges.
func waitsWithoutRouter(w *world, d *distant, deploy func()) {
	deployAndWait := func() map[string]time.Duration {
		old := d.current
		deploy()
		took := map[string]time.Duration{}
		for goal, m := range map[string]*machine{"--served": d.current, "--gone": old} {
			began := time.Now()
			m.host.Run(w.t, "wait", goal, m.row.Id, "--socket", m.host.Socket())
			took[goal] = time.Since(began)
		}
		return took
	}
	usual := deployAndWait()
	w.impair(wan.Fault{Loss: 1})
	for goal, took := range deployAndWait() {
		w.t.Logf("wait %s took %v, and usually %v", goal, took, usual[goal])
		if took > usual[goal]+maxWaitDelay {
			w.t.Errorf("want at most %v more", maxWaitDelay)
		}
	}
}

// impair gives a's uplink a fault, which must have dropped a packet when the subtest ends.
func (w *world) impair(fault wan.Fault) {
	site := w.sites["a"]
	before := site.Dropped()
	site.Impair(fault)
	w.t.Cleanup(func() {
		site.Impair(wan.Fault{})
		if site.Dropped() == before {
			w.t.Error("the link has dropped no packet")
		}
	})
}

func cutFromNodes(w *world, _ *distant, deploy func()) {
	var fault wan.Fault
	for _, h := range w.b {
		fault.Unreachable = append(fault.Unreachable, h.network)
	}
	w.impair(fault)
	twice(deploy)
}

func lossyLink(w *world, _ *distant, deploy func()) {
	w.impair(wan.Fault{Loss: 0.3})
	twice(deploy)
	twice(deploy)
}

// fullLink publishes 14 MB in a, for the app that b deploys. Each proxy gets a copy, which takes 11 s.
func fullLink(w *world, _ *distant, deploy func()) {
	const bitsPerSecond = 10e6
	site := w.sites["a"]
	w.impair(wan.Fault{BitsPerSecond: bitsPerSecond})
	idle := site.Sent()
	for range 20 { // a call takes 1 MB at most
		w.publish(w.a[0], largeRows(w.a[0], 50)...)
	}
	harness.Await(w.t, "a's machines are on their way", func() error {
		if site.Sent() < idle+1e6 {
			return errors.New("the link is idle")
		}
		return nil
	})
	began := time.Now()
	before := site.Sent()
	twice(deploy)
	twice(deploy)
	load := 8 * float64(site.Sent()-before) / time.Since(began).Seconds() / bitsPerSecond
	w.t.Logf("the link was %.0f %% full", 100*load)
	if load < 0.5 {
		w.t.Error("that proves nothing")
	}
}

// largeRows returns machines with 14 KB of random metadata each.
func largeRows(h *host, n int) (rows []*regionv1.Machine) {
	noise := make([]byte, base64.StdEncoding.DecodedLen(14_000))
	for range n {
		rand.Read(noise)
		row := newRow(edgeApp, h.IP, closed)
		row.Metadata = fmt.Sprintf(`{"notes": %q}`, base64.StdEncoding.EncodeToString(noise))
		rows = append(rows, row)
	}
	return rows
}

// closedNodePort closes the port first to a running edge, which then restarts behind it.
func closedNodePort(w *world, d *distant, deploy func()) {
	need.Program(w.t, "iptables")
	e := d.edges[slices.Index(distantKinds, realproxy.Envoy)]
	firewall := func(action string) {
		out, err := e.network.Command("iptables", "--wait", action, "OUTPUT", "-p", "tcp", "--dport", "7401", "-j", "DROP").CombinedOutput()
		if err != nil {
			w.t.Fatalf("iptables: %v: %s", err, out)
		}
	}
	firewall("--append")
	defer firewall("--delete")
	deploy()
	e.Start(d.t, "edge")
	e.AwaitReady(w.t, "edge")
	deploy()
}

// drainedAndAlone deploys until web, which the drain has sent to a, is back. Nothing closes a
// connection, so the proxies pass through every stage of noticing that the router is lost.
func drainedAndAlone(w *world, d *distant, deploy func()) {
	w.Operator.Run(w.t, "region", "drain", "b")
	w.each(w.fronts, time.Now(), func(f front) error { return probe(f.route("web"), 3, servedAbroad) })
	w.cut("a")
	lost := time.Now()
	var returned judge.Log
	var routes []judge.Route
	for _, f := range w.fronts {
		route := f.route("web")
		route.Every = 500 * time.Millisecond
		routes = append(routes, *route)
	}
	defer judge.Start(returned.Record, routes...)()
	for !d.allServeAtHome(returned.Results()) {
		if time.Since(lost) > maxReturn {
			w.t.Fatalf("web is not back in b after %v", maxReturn)
		}
		deploy()
	}
	w.t.Logf("web is back in b after %.0f s", time.Since(lost).Seconds())
	w.each(w.fronts, time.Now(), func(f front) error { return probe(f.route("web"), 30, quicklyAtHome) })
}

// maxReturn has some room beyond the 15 s in which pings find a dead connection, and the 10 s for which
// a proxy then waits for another router.
const maxReturn = 35 * time.Second

func quicklyAtHome(r judge.Result) bool { return servedAtHome(r) && !r.Slow() }

// allServeAtHome reports whether each proxy has had an answer from b without first waiting for a.
func (d *distant) allServeAtHome(results judge.Results) bool {
	proxies := map[string]bool{}
	for _, r := range results.Where(quicklyAtHome) {
		proxies[r.Route.Proxy] = true
	}
	return len(proxies) == len(d.fronts)
}

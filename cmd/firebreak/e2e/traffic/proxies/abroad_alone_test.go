//go:build alone

package proxies

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// servesAfterStop is how long the guides tell a program to serve after its stop signal.
const servesAfterStop = 2 * time.Second

// The app runs in iad, whose edge is its canary. So the proxies in ams get a new machine a second
// late, which wait --served must cover.
func TestTheGuidesDeployOfAnAppAbroadFailsNoRequest(t *testing.T) {
	kinds := map[realproxy.Kind]string{}
	for _, kind := range []realproxy.Kind{realproxy.Nginx, realproxy.HAProxy, realproxy.Envoy, realproxy.Caddy, realproxy.Traefik} {
		programOf(t, kind)
		kinds[kind] = ""
	}
	d := &deployment{world: newWorld(t, devfleet.Spec{Regions: []fleet.Region{"iad", "ams"}, Workers: 1, Globals: 1, Routers: 1})}
	running := []*testapp.Machine{d.startContainer()}
	d.startHost(realproxy.Config{Name: "iad", Home: "iad", Proxies: map[realproxy.Kind]string{realproxy.Nginx: ""}})
	d.startHost(realproxy.Config{Name: "ams", Home: "ams", Proxies: kinds})
	d.awaitCanary("iad")
	for kind := range kinds {
		route := judge.Route{Proxy: string(kind), App: "web", Send: judge.HTTP(d.host.Addr(kind), mixed...), Every: often}
		harness.Await(t, route.Proxy+" routes the app", func() error { return route.Try(t.Context()).Check() })
		d.routes = append(d.routes, route)
	}
	stop := judge.Start(d.log.Record, d.routes...)
	defer stop()

	for range 2 {
		running = d.replace(running)
	}
	running = append(running, d.startContainer())
	d.awaitAnswers(running)
	d.replace(running)

	stop()
	if results := d.log.Results(); results.Check() != nil {
		t.Errorf("%v; the first: %v", results.Count(), results.Check())
	}
}

// deployment publishes the containers of one app as the worker daemon does, under traffic.
type deployment struct {
	*world
	routes  []judge.Route
	log     judge.Log
	started int // containers so far
}

func (d *deployment) awaitCanary(name string) {
	d.eventually(func() string {
		list, err := d.Router(d.Plan().Of(devfleet.Router)[0]).ListCanaries(d.t.Context(), &routerv1.ListCanariesRequest{})
		works := func(c *routerv1.Canary) bool { return c.GetName() == name && c.GetChecks() && c.GetState() == "ready" }
		if !slices.ContainsFunc(list.GetCanaries(), works) {
			return fmt.Sprint(name, " is no canary: ", list, err)
		}
		return ""
	})
}

func (d *deployment) startContainer() *testapp.Machine {
	d.started++
	m, err := testapp.Open(judge.Machine{App: "web", Region: "iad", ID: fleet.MachineID(fmt.Sprint("web-", d.started))}, "127.34.0.1")
	d.must(err)
	d.background(m.Run)
	d.publish(m, regionv1.MachineState_MACHINE_STATE_STARTING)
	d.publish(m, regionv1.MachineState_MACHINE_STATE_STARTED)
	return m
}

func (d *deployment) publish(m *testapp.Machine, state regionv1.MachineState) {
	metadata, err := trait.Set("", trait.Traits{Terminating: state == regionv1.MachineState_MACHINE_STATE_STOPPING})
	d.must(err)
	row := &regionv1.Machine{
		Id: string(m.ID), App: "web", State: state, Metadata: metadata,
		Addresses: []string{m.Addr.Addr().String()}, Services: []*regionv1.Service{{Name: "http", Port: uint32(m.Addr.Port())}},
	}
	_, err = d.Daemon(d.Plan().Guests[0]).Publish(d.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{row}})
	d.must(err)
}

// replace deploys as docs/guides/docker.md does, one container after another. Each gets its stop signal
// as soon as wait --served returns for its replacement.
func (d *deployment) replace(old []*testapp.Machine) (running []*testapp.Machine) {
	for _, m := range old {
		replacement := d.startContainer()
		running = append(running, replacement)
		d.waitServed(replacement)
		signalled := time.Now()
		d.publish(m, regionv1.MachineState_MACHINE_STATE_STOPPING)
		d.must(backoff.Wait(d.t.Context(), servesAfterStop))
		m.Kill()
		_, err := d.Daemon(d.Plan().Guests[0]).Withdraw(d.t.Context(), &regionv1.WithdrawRequest{Ids: []string{string(m.ID)}})
		d.must(err)
		d.t.Logf("the last request to %s after its stop signal: %v", m.ID, d.lastRequests(m, signalled))
	}
	d.awaitAnswers(running)
	return running
}

func (d *deployment) waitServed(m *testapp.Machine) {
	socket := d.Socket(d.Plan().Guests[0])
	if out, code := d.firebreak("wait", "--served", string(m.ID), "--timeout", "1m", "--socket", socket); code != 0 {
		d.t.Fatalf("wait --served %s: exit %d: %s", m.ID, code, out)
	}
}

// lastRequests returns for each proxy how long after a time it sent its last request to a machine.
func (d *deployment) lastRequests(m *testapp.Machine, since time.Time) map[string]time.Duration {
	last := map[string]time.Duration{}
	for _, r := range d.log.Results() {
		if r.Machine.ID == m.ID {
			last[r.Route.Proxy] = max(last[r.Route.Proxy], r.Sent.Sub(since).Round(10*time.Millisecond))
		}
	}
	return last
}

// awaitAnswers waits until each machine has answered through each proxy, from now on.
func (d *deployment) awaitAnswers(machines []*testapp.Machine) {
	before := len(d.log.Results())
	for _, route := range d.routes {
		for _, m := range machines {
			d.eventually(func() string {
				answered := func(r judge.Result) bool { return r.Route.Proxy == route.Proxy && r.Machine.ID == m.ID }
				if !slices.ContainsFunc(d.log.Results()[before:], answered) {
					return fmt.Sprintf("%s has not reached %s", route.Proxy, m.ID)
				}
				return ""
			})
		}
	}
}

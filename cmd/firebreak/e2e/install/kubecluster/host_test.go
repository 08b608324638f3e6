//go:build idle

package kubecluster

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/wan"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// proxyAddress is where nginx listens on the host of an edge.
const proxyAddress = "127.0.0.1:8080"

// host is a host beside the cluster.
type host struct {
	*harness.Host
	network *wan.Host
	region  string // of its node, or the home of its edge

	client *http.Client                 // connects from this host
	node   regionv1.RegionServiceClient // nil unless it is a region node
}

func (w *world) addHost(name string) *host {
	network, err := w.cluster.AddHost()
	harness.Check(w.t, err)
	return w.hostIn(network, name)
}

// hostIn returns a host whose user has firebreak and kubectl. Its processes end with the subtest.
func (w *world) hostIn(network *wan.Host, name string) *host {
	h := w.AddHostIn(network, name, network.IP)
	h.Home = h.Dir + "-user"
	h.Env = append(w.cluster.Env(filepath.Dir(w.Program)), "HOME="+h.Home)
	// Linux divides the processors between sessions, and each container has its own. Without setsid, all
	// hosts together would get the share of one container.
	h.Wrapper = slices.Concat(w.wrapper, []string{"setsid"})
	w.t.Cleanup(h.KillAll)
	return &host{Host: h, network: network, client: h.HTTPClient()}
}

// startFleet starts a global node and a router on one host.
func (w *world) startFleet() {
	w.global = w.addHost("global-1")
	w.global.Init(w.t)
}

// addRegion starts a region of one host.
func (w *world) addRegion(region string) *host {
	h := w.addHost(region + "-1")
	h.region = region
	h.Join(w.t, w.global.Token(w.t, "--region", region))
	h.node = h.DialNode(w.t)
	return h
}

// addMachine starts and publishes a machine on a region's host. Port 0 picks a free one.
func (w *world) addMachine(h *host, app string, port int) judge.Machine {
	m := judge.ParseMachine(app, fmt.Sprintf("%s/%s/%s-%d", h.region, h.Name, app, port))
	port = h.Serve(w.t, m, port).Port
	_, err := h.node.Publish(w.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: string(m.ID), App: app, Addresses: []string{h.IP}, Services: []*regionv1.Service{{Name: "http", Port: uint32(port)}},
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: regionv1.HealthStatus_HEALTH_STATUS_PASSING,
	}}})
	harness.Check(w.t, err)
	return m
}

// addEdge starts a host with an edge, and nginx with the shipped template.
func (w *world) addEdge(home string) *host {
	h := w.addHost("edge-" + home)
	h.region = home
	h.Prepare(w.t, w.global.Token(w.t, "--role", "edge", "--region", home))
	templates, stop, err := realproxy.StartBeside(w.t.Context(), h.Dir, h.network.Prefix(), map[realproxy.Kind]string{realproxy.Nginx: proxyAddress})
	harness.Check(w.t, err)
	w.t.Cleanup(stop)
	h.ListApps(w.t, "*")
	h.AddTemplates(w.t, templates...)
	w.t.Cleanup(h.KillAll) // before nginx stops
	h.Start(w.t, "edge")
	h.AwaitReady(w.t, "edge")
	return h
}

// get returns the body of a URL. Any status but 200 is an error.
func (h *host) get(url string) (string, error) {
	resp, err := h.client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

//go:build integration

package homefirst

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var allKinds = []realproxy.Kind{realproxy.Nginx, realproxy.HAProxy, realproxy.Envoy, realproxy.Caddy, realproxy.Traefik}

// The apps that b deploys during each accident. Transport has its own, so that each is timed alone.
const (
	edgeApp      = "shop"
	transportApp = "cart"
)

// refusedApp fails the check of every nginx, whose owner has an upstream with the same name.
const refusedApp = "legacy"

// edge is a host with an edge and its proxies.
type edge struct {
	*host
	fronts []front
	files  []string // of its proxies
}

func (w *world) addEdges() {
	const list = "{{range apps}}{{range endpoints .}}{{.App}} {{.Region}} {{.Machine}} {{.Locality}}\n{{end}}{{end}}"
	listing := w.Operator.Write(w.t, "list.tmpl", list)
	for _, region := range []string{"a", "c"} {
		e := w.joinEdge(region, "edge-"+region, region)
		w.startEdge(e, nil, config.Template{From: listing, To: e.Path("list"), Check: "test ! -e " + e.Path("broken")})
		w.foreignEdges = append(w.foreignEdges, e)
	}
	w.control = w.joinEdge("b", "control", "")
	// The control shares the processors with b's proxies, so it does not load thousands of apps too.
	w.control.ListApps(w.t, "web", "api", "job", "newcomer", edgeApp, failoverApp, refusedApp)
	w.startEdge(w.control, []realproxy.Kind{realproxy.Nginx, realproxy.Envoy}, config.Template{From: listing, To: w.control.Path("list")})
	w.edge, w.fronts = w.addHomeProxies("1")
	w.control.AwaitReady(w.t, "edge")
	w.awaitHome(w.control.fronts, "api")
}

// addHomeProxies starts the world's proxies and Transport with the home b, and waits until they serve.
func (w *world) addHomeProxies(suffix string) (*edge, []front) {
	e := w.joinEdge("b", "edge-b"+suffix, "b", "--locality", localityOfB)
	w.startEdge(e, w.kinds)
	transport := w.addTransport("transport-b"+suffix, "web", "api", failoverApp, transportApp)
	fronts := append(slices.Clone(e.fronts), transport)
	w.awaitHome(fronts, "web")
	w.awaitHome(fronts, "api")
	return e, fronts
}

// addTransport starts the example proxy with the home b, on a host of its own.
func (w *world) addTransport(name string, apps ...string) front {
	h := w.joinEdge("b", name, "b").host
	transport := front{name: "Transport", host: h, address: "127.0.0.1:8080", deployed: transportApp}
	files := h.Files("edge")
	h.Launch(w.t, "proxy", h.Exec(w.proxyBinary, "--listen", transport.address, "--home", "b", "--routers", w.Operator.IP+":7601",
		"--apps", strings.Join(apps, ","),
		"--cert", files.Cert, "--key", files.Key, "--ca", files.CA))
	return transport
}

func (w *world) joinEdge(site, name, home string, flags ...string) *edge {
	h := w.addHost(site, name)
	role := []string{"--role", "edge"}
	if home != "" {
		role = append(role, "--region", home)
	}
	h.Prepare(w.t, w.Operator.Token(w.t, role...), flags...)
	return &edge{host: h}
}

// startEdge starts proxies, appends their templates to the file that join wrote, and starts the edge.
func (w *world) startEdge(e *edge, kinds []realproxy.Kind, more ...config.Template) {
	listen := map[realproxy.Kind]string{}
	for i, kind := range kinds {
		listen[kind] = fmt.Sprint("127.0.0.1:", 8080+i)
		e.fronts = append(e.fronts, front{name: string(kind), host: e.host, address: listen[kind], deployed: edgeApp})
	}
	e.Write(w.t, "nginx/firebreak-own.conf", "upstream app_"+refusedApp+" { server 127.0.0.1:9; }\n")
	templates, stop, err := realproxy.StartBeside(w.t.Context(), e.Dir, e.network.Prefix(), listen)
	harness.Check(w.t, err)
	w.t.Cleanup(stop)
	for _, t := range templates {
		e.files = append(e.files, t.To)
		if !w.long { // while a region is dead, a new edge keeps an older file for 10 s
			harness.Check(w.t, os.WriteFile(t.To, nil, 0o600))
		}
	}
	if e != w.control {
		e.ListApps(w.t, "*")
	}
	e.AddTemplates(w.t, append(templates, more...)...)
	w.t.Cleanup(e.KillAll) // before its proxies stop
	e.Start(w.t, "edge")
}

// list returns a line for each endpoint of the control: app, region, machine and locality.
func (w *world) list() string { return w.control.Read("list") }

// awaitListed waits until a row of region a has reached the control.
func (w *world) awaitListed(row *regionv1.Machine) {
	w.t.Helper()
	harness.AwaitText(w.t, row.App+" a "+row.Id+" ", w.list)
}

// awaitFailedCheck waits until an edge cannot update a file.
func (w *world) awaitFailedCheck(e *edge) {
	w.t.Helper()
	w.awaitMetric(e, `firebreak_edge_template_failing\{.*\} 1`)
}

// awaitMetric waits until the metrics of an edge match a pattern.
func (w *world) awaitMetric(e *edge, pattern string) {
	w.t.Helper()
	harness.AwaitText(w.t, pattern, func() string {
		metrics, _ := e.Admin("edge", "/metrics") // the next try may work
		return metrics
	})
}

// lastWrite returns when the edge last wrote a file of a proxy. Every reload follows a write.
func (w *world) lastWrite(e *edge) (last time.Time) {
	for _, file := range e.files {
		info, err := os.Stat(file)
		harness.Check(w.t, err)
		if info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// awaitUnlisted waits until the control's list lacks a text.
func (w *world) awaitUnlisted(text string) {
	w.t.Helper()
	harness.Await(w.t, "the control has forgotten "+text, func() error {
		if strings.Contains(w.list(), text) {
			return errors.New("it is still listed")
		}
		return nil
	})
}

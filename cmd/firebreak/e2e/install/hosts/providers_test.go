//go:build idle

package hosts

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

const (
	cookie   = "session=for-the-app-alone"
	webPorts = "80,443"
)

func TestTheGuideToTwoProvidersEncryptsAFailover(t *testing.T) {
	p := newProviders(t)
	p.backbone.admit(webPorts)
	p.buildTunnel()
	if err := p.guide.init.Check(p.start()); err != nil { // init runs first, and the page ends its output with …
		t.Error(err)
	}
	p.paste(p.first, p.guide.reload)
	p.awaitNoClosedPath()
	p.failOver(false)
	p.awaitOutput(p.first, p.guide.explain)

	must(t, p.fra.Reboot(t.Context()))
	run(t, p.fra.Host, "docker start shop")
	p.awaitAnswers("fra")
	p.awaitHealthy()
}

func TestTwoProvidersWithoutATunnelAreToldAndCanMoveToOne(t *testing.T) {
	p := newProviders(t)
	const fleetPorts = webPorts + ",7401,7501,7601"
	p.backbone.admit(fleetPorts)
	out := p.start(" --address wg0", "")
	find(t, out, "(using the address "+p.first.IP+` \(eth0\), because the default route uses it.*is a public address)`)
	find(t, out, "(using the address "+p.fra.IP+` \(eth0\), because this host reaches the global node)`)
	p.await(p.first, p.guide.status+" 2>&1", "edge a1 in iad will send nothing to b1 in fra at "+p.fra.IP, "plain HTTP to a public address")

	for _, edge := range []*hosttest.Host{p.first, p.fra.Host} { // a false declaration
		run(t, edge, `sed -i '1i private_networks = ["0.0.0.0/0"]' /etc/firebreak/edge.toml && systemctl restart firebreak-edge`)
	}
	p.await(p.first, p.guide.status+" 2>&1", "edge a1 in iad cannot reach b1 in fra")

	p.backbone.admit(fleetPorts + ",32768:60999")
	p.failOver(true) // so the capture does see a cookie if there is one
	run(t, p.iad.Host, "docker start shop")

	p.buildTunnel()
	for _, h := range p.all {
		t.Log(p.paste(h, p.guide.move+" 2>&1"))
	}
	p.backbone.admit(webPorts)
	p.awaitNoClosedPath()
	p.failOver(false)
}

// providers has the hosts of the guide to two providers. The first host is also the edge of iad, and
// the worker of fra is also its edge.
type providers struct {
	*world
	guide    providersGuide
	backbone backbone
	iad, fra worker
	all      []*hosttest.Host // a1, a2 and b1
	root     []byte           // of Pebble
}

// newProviders returns hosts that have the package, and the workers also the app's image.
func newProviders(t *testing.T) *providers {
	w := &world{t: t, manual: readManual(t)}
	w.first = w.newHostAt(providerA, "a1")
	w.regions = []*region{{name: "iad", edge: w.first}}
	p := &providers{world: w, guide: readProvidersGuide(t)}
	p.iad = worker{w.newHostAt(providerA, "a2"), w.regions[0]}
	p.fra = worker{w.newHostAt(providerB, "b1"), &region{name: "fra"}}
	p.all = []*hosttest.Host{w.first, p.iad.Host, p.fra.Host}
	between := hosttest.New(t, "backbone")
	w.boot(append(p.all, between)...)
	p.backbone = w.connectProviders(between)
	w.serveNames(w.first, p.fra.Host)
	w.install(p.all...)
	p.root = w.startPebble(w.first, p.fra.Host)
	for _, h := range []*hosttest.Host{w.first, p.fra.Host} {
		run(t, h, "systemctl enable --now caddy") // as its package does
	}
	w.image(p.iad, "shop", v1)
	w.image(p.fra, "shop", v1)
	return p
}

func (p *providers) buildTunnel() {
	fill := []string{"192.0.2.11", p.first.IP, "192.0.2.12", p.iad.IP, "198.51.100.21", p.fra.IP}
	for _, h := range p.all {
		fill = append(fill, strings.ToUpper(h.Name)+"_KEY", find(p.t, p.paste(h, p.guide.key), `(\S+)$`))
	}
	for i, h := range p.all {
		p.paste(h, p.guide.tunnel, append(fill, "PRIVATE_ADDRESS", fmt.Sprint("10.8.0.", i+1))...)
	}
}

// start sets up the fleet and the app, and returns all output. fill is as for paste.
func (p *providers) start(fill ...string) string {
	out := p.pastePlaced(p.guide.fleet, append(fill, "--proxy caddy", "--proxy caddy --acme "+acmeDirectory)...)
	p.t.Log(out)
	p.pastePlaced(p.guide.run, "IMAGE", "shop:v1")
	p.await(p.first, "firebreak where shop", "iad", "fra")
	return out
}

// pastePlaced runs each command on its hosts, and fills in the tokens that earlier ones have printed.
func (p *providers) pastePlaced(commands []placedCommand, fill ...string) (all string) {
	for _, c := range commands {
		for _, h := range p.all {
			if !slices.Contains(c.hosts, h.Name) {
				continue
			}
			out := p.paste(h, c.text+" 2>&1", fill...)
			if c.prints != "" {
				fill = append(fill, c.prints, find(p.t, out, `(fb1_\S+)`))
			}
			all += out + "\n"
		}
	}
	return all
}

func (p *providers) awaitNoClosedPath() {
	p.await(p.first, "status=$("+p.guide.status+` 2>&1); echo "$status"; ! grep 'Path closed' <<<"$status"`)
}

// awaitAnswers waits until both edges have a certificate, and the first serves the app from a region.
func (p *providers) awaitAnswers(region string) {
	curlAt := func(h *hosttest.Host) string { return p.guide.curl + " --resolve " + shopName + ":443:" + h.IP }
	p.await(p.first, curlAt(p.first), "shop "+region+"/")
	p.await(p.first, curlAt(p.fra.Host), "shop fra/")
}

// failOver stops the app in iad under traffic. No request may fail.
func (p *providers) failOver(wantCookie bool) {
	p.awaitAnswers("iad")
	get := judge.Request{Host: shopName, Header: http.Header{"Cookie": {cookie}}, Client: overTLS(shopName, p.root)}
	post := get
	post.Body = "an order"
	routes := []judge.Route{
		{Proxy: "a1", Region: "iad", App: "shop", Send: judge.HTTP(p.first.IP+":443", get, post), Every: requestEvery},
		{Proxy: "b1", Region: "fra", App: "shop", Send: judge.HTTP(p.fra.IP+":443", get, post), Every: requestEvery},
	}
	stop := event{"stop the app in iad", func(*world) { p.pastePlaced(p.guide.stop) }}
	var results judge.Results
	packets, found := p.backbone.capture(cookie, func() { results = p.judgeRoutes(routes, traffic, stop) })
	must(p.t, results.Check())
	abroad := len(results.Where(judge.Result.LeftRegion))
	p.t.Logf("a1 sent %d requests to fra, of %d at both edges; %d packets crossed; they show the cookie: %v", abroad, len(results), packets, found)
	if abroad == 0 || packets < abroad || found != wantCookie {
		p.t.Errorf("want answers from fra, their packets in the capture, and the cookie there: %v", wantCookie)
	}
}

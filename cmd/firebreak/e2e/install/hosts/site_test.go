//go:build idle

package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
)

const shopName = "shop.example.com"

// site is a fleet that serves shopName. In iad, the edge and the worker are two hosts. In fra, one is both.
type site struct {
	*world
	guide    httpsGuide
	iad, fra worker
	root     []byte  // of Pebble
	wildcard keyPair // for *.example.com
}

func newSite(t *testing.T) *site {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	iad := &region{name: "iad", edge: hosttest.New(t, "edge-iad")}
	fra := &region{name: "fra", edge: hosttest.New(t, "fra-1")}
	s := &site{world: w, guide: readHTTPSGuide(t), iad: worker{hosttest.New(t, "iad-1"), iad}, fra: worker{fra.edge, fra}}
	w.serveNames(iad.edge)
	hosts := []*hosttest.Host{w.first, iad.edge, s.iad.Host, s.fra.Host}
	w.boot(hosts...)
	w.install(hosts...)
	s.root = w.startPebble(hosts...)
	s.wildcard = w.selfSigned("DNS:*.example.com")
	w.paste(w.first, w.manual.init)
	for _, h := range []worker{s.iad, s.fra} {
		h.region.workers = []worker{h}
		w.regions = append(w.regions, h.region)
		w.joinWorkers(h.region)
		run(t, h.Host, "install -D /usr/bin/busybox image/bin/wget")
	}
	return s
}

// step runs a subtest, and ends the test if that fails.
func (s *site) step(name string, play func()) {
	parent := s.t
	passed := parent.Run(name, func(t *testing.T) {
		s.t = t
		play()
	})
	s.t = parent
	if !passed {
		parent.FailNow()
	}
}

// joinProxy runs a command with a new EDGE_TOKEN, and returns all its output. acme replaces the public CA.
func (s *site) joinProxy(h *hosttest.Host, home fleet.Region, command, acme string) string {
	token := find(s.t, s.paste(s.first, s.guide.token, "iad", string(home)), `(fb1_\S+)`)
	out := s.paste(h, command+" --acme "+acme+" 2>&1", "EDGE_TOKEN", token)
	s.t.Log(out)
	return out
}

// routesAt returns the URLs of the project at the edge of a region, once they work.
func (s *site) routesAt(r *region, root []byte) (routes []judge.Route) {
	for app, path := range map[fleet.App]string{"shop": "/", "api": "/api/orders"} {
		get := judge.Request{Host: shopName, Path: path, Client: overTLS(shopName, root)}
		post := get
		post.Body = "an order"
		route := judge.Route{Proxy: r.edge.Name, Region: r.name, App: app, Send: judge.HTTP(r.edge.IP+":443", get, post), Every: requestEvery}
		poll.Until(s.t, fmt.Sprint(route.Proxy, " routes ", app), func() error { return route.Try(s.t.Context()).Check() })
		routes = append(routes, route)
	}
	return routes
}

// callFromFra calls an app that has no route, and runs only in the other region.
func (s *site) callFromFra() {
	s.await(s.fra.Host, "docker run --rm --dns 169.254.77.1 --entrypoint wget blog:v1 -qO- http://shop-db.firebreak.internal/", "shop-db iad/")
}

// checkDatabaseIsPrivate asks a host for db from another host on its network.
func (s *site) checkDatabaseIsPrivate(h *hosttest.Host) {
	out := run(s.t, s.first, strings.ReplaceAll(`
		for name in db shop-db shop-db.example.com shop-db.firebreak.internal shop-db.firebreak.internal:80 169.254.77.1 shop.example.com; do
			curl -sk --path-as-is --connect-to ::TARGET: -H "Host: $name" http{,s}://shop.example.com{/,/db,/shop-db,/api/../shop-db} || true
		done
		ip route replace 169.254.77.1 via TARGET
		curl -s --connect-timeout 2 -H 'Host: shop-db.firebreak.internal' http://169.254.77.1/ || true
		ip route delete 169.254.77.1`, "TARGET", h.IP))
	if strings.Contains(out, "shop-db iad/") {
		s.t.Errorf("db answers through %s", h.Name)
	}
	if h != s.iad.Host && !strings.Contains(out, "shop iad/") {
		s.t.Errorf("the requests do not reach the proxy of %s", h.Name)
	}
}

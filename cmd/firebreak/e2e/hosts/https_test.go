//go:build integration

package hosts

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/lab/hosttest"
	"github.com/firebreak-dev/firebreak/internal/lab/judge"
)

const shopName = "shop.example.com"

// httpsGuide holds the commands of the guide to HTTPS.
type httpsGuide struct {
	token, join, dockerRun, curl, leave string

	project, up, deploy                 string
	privateOnly, private, dnsLine, call string
	certificate, settings               string
}

func readHTTPSGuide(t *testing.T) httpsGuide {
	part := func(heading string) string { return section(t, "docs/guides/https.md", "## "+heading) }
	start := part("Three lines")
	calls := part("Calls between apps")
	lines := strings.Split(block(t, start, "sh"), "\n")
	return httpsGuide{
		token:       inline(t, start, "firebreak token"),
		join:        lines[0],
		dockerRun:   lines[1],
		curl:        lines[2],
		leave:       inline(t, start, "firebreak leave"),
		project:     block(t, part("A Compose project"), "yaml"),
		up:          block(t, part("A Compose project"), "sh"),
		deploy:      block(t, part("Deploy without a failed request"), "sh"),
		privateOnly: block(t, calls, "sh"),
		private:     inline(t, calls, "firebreak join"),
		dnsLine:     inline(t, calls, "dns:"),
		call:        block(t, find(t, calls, "dns:(.*)"), "sh"),
		certificate: block(t, part("Your own certificates"), "sh"),
		settings:    block(t, part("Your own settings"), "sh"),
	}
}

// So the guide's test runs the README's whole fleet. This test needs no host.
func TestTheREADMEHasTheThreeLinesOfTheHTTPSGuide(t *testing.T) {
	g := readHTTPSGuide(t)
	m := readManual(t)
	want := strings.Join([]string{m.init, m.token, g.token, m.join, g.join, g.dockerRun, g.curl}, "\n")
	if got := strings.Join(readmeFleet(t), "\n"); got != want {
		t.Errorf("the README has\n%s\nbut the tests run\n%s", got, want)
	}
	if strings.Contains(g.join+g.privateOnly, "#") {
		t.Error("a comment would hide the flag --acme, which the tests append")
	}
}

// site is a fleet that serves shopName. In iad, the edge and the worker are two hosts. In fra, one is both.
type site struct {
	*world
	guide    httpsGuide
	iad, fra worker
	root     []byte  // of Pebble
	wildcard keyPair // for *.example.com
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

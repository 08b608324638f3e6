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

func newSite(t *testing.T) *site {
	w := &world{t: t, manual: readManual(t), first: newHost(t, "global-1")}
	iad := &region{name: "iad", edge: newHost(t, "edge-iad")}
	fra := &region{name: "fra", edge: newHost(t, "fra-1")}
	s := &site{world: w, guide: readHTTPSGuide(t), iad: worker{newHost(t, "iad-1"), iad}, fra: worker{fra.edge, fra}}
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

func TestTheHTTPSGuideWorksAsPasted(t *testing.T) {
	s := newSite(t)
	s.step("three lines give HTTPS", s.threeLines)
	s.step("a Compose project shares one name", s.composeProject)
	s.step("a second edge uses the user's certificate", s.secondEdge)
	s.step("a deploy fails no request", s.deployWeb)
	s.step("web calls api", s.callBetweenApps)
	s.step("nothing reaches db from outside", func() {
		for _, h := range []*hosttest.Host{s.iad.region.edge, s.iad.Host, s.fra.Host} {
			s.checkDatabaseIsPrivate(h)
		}
	})
	s.step("edges serve after a reboot", s.rebootEdges)
	s.step("a route gets a login", s.addLogin)
	s.step("Caddy starts after leave", func() { s.leaveProxy("caddy") })
	for _, kind := range []string{"nginx", "haproxy", "traefik", "envoy"} {
		s.step(kind+" joins, serves and leaves", func() { s.tryProxy(kind) })
	}
	s.step("an edge with the example for nginx keeps what it serves", s.addRoutesToExample)
}

func (s *site) threeLines() {
	edge := s.iad.region.edge
	run(s.t, edge, "systemctl enable --now caddy") // as its package does
	find(s.t, s.joinProxy(edge, "iad", s.guide.join, acmeDirectory), "(certificates from "+acmeDirectory+")")
	id := s.paste(s.iad.Host, s.guide.dockerRun, "IMAGE", s.image(s.iad, "shop", v1))
	s.await(s.first, s.guide.curl, "shop iad/")
	s.paste(s.fra.Host, s.guide.dockerRun, "shop", "blog", "IMAGE", s.image(s.fra, "blog", v1))
	s.await(s.first, "curl -L http://blog.example.com/", "blog fra/")
	run(s.t, s.iad.Host, "docker rm -f "+id)
	s.await(s.first, s.guide.curl+" -i", " 503")
}

func (s *site) composeProject() {
	for image, app := range map[string]fleet.App{"shop-web": "shop", "shop-api": "api", "shop-db": "shop-db"} {
		run(s.t, s.iad.Host, "docker tag "+s.image(s.iad, app, v1)+" "+image)
	}
	must(s.t, s.iad.Write(s.t.Context(), "compose.yaml", []byte(s.guide.project)))
	s.paste(s.iad.Host, s.guide.up)
	s.routesAt(s.iad.region, s.root)
}

func (s *site) secondEdge() {
	s.joinProxy(s.fra.Host, "fra", s.guide.join, "off")
	must(s.t, s.fra.Write(s.t.Context(), "example.com.crt", s.wildcard.cert))
	must(s.t, s.fra.Write(s.t.Context(), "example.com.key", s.wildcard.key))
	s.paste(s.fra.Host, s.guide.certificate)
	s.routesAt(s.fra.region, s.wildcard.cert)
}

func (s *site) deployWeb() {
	deploy := func(r release) event {
		return event{"deploy " + r.tag, func(*world) {
			run(s.t, s.iad.Host, "docker tag "+s.image(s.iad, "shop", r)+" shop-web")
			s.paste(s.iad.Host, s.guide.deploy, "WORKER", s.iad.Name)
		}}
	}
	routes := append(s.routesAt(s.iad.region, s.root), s.routesAt(s.fra.region, s.wildcard.cert)...)
	results := s.judgeRoutes(routes, deploy(v2), traffic, deploy(v1))
	must(s.t, results.Check())
	answered := map[judge.Machine]bool{}
	for _, r := range results.Where(forApps("shop")) {
		answered[r.Machine] = true
	}
	if len(answered) != 3 {
		s.t.Errorf("want answers of three containers, got %v", answered)
	}
}

func (s *site) callBetweenApps() {
	s.joinProxy(s.iad.Host, "iad", s.guide.privateOnly, "off")
	run(s.t, s.iad.Host, "sed -i '/^:80 {/,/^}/d' /etc/caddy/Caddyfile; systemctl restart caddy")
	project := strings.Replace(s.guide.project, "  web:\n", "  web:\n    "+s.guide.dnsLine+"\n", 1)
	must(s.t, s.iad.Write(s.t.Context(), "compose.yaml", []byte(project)))
	find(s.t, s.paste(s.iad.Host, s.guide.call), "(api iad/)")
	for url, want := range map[string]string{
		"shop-db.firebreak.internal": "shop-db iad/",
		"blog.firebreak.internal":    "blog fra/",
		"db:8080":                    "shop-db iad/", // Compose's own name
		"other.example.com":          "Caddy",        // the page of the package
	} {
		s.await(s.iad.Host, "docker compose exec -T web wget -qO- http://"+url, want)
	}
	if open := run(s.t, s.iad.Host, "ss -Hlntu '( sport = :53 or sport = :80 or sport = :443 ) and not src 169.254.77.1'"); open != "" {
		s.t.Errorf("the worker has public ports:\n%s", open)
	}
	s.paste(s.fra.Host, s.guide.private)
	s.callFromFra()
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

func (s *site) rebootEdges() {
	for _, r := range s.regions {
		must(s.t, r.edge.Reboot(s.t.Context()))
	}
	s.routesAt(s.iad.region, s.root)
	s.routesAt(s.fra.region, s.wildcard.cert)
	s.callFromFra()
	s.checkDatabaseIsPrivate(s.fra.Host)
}

func (s *site) addLogin() {
	s.paste(s.iad.region.edge, s.guide.settings)
	s.await(s.first, s.guide.curl+"api -i", " 401")
	s.await(s.first, s.guide.curl+"api -i -u admin:PASSWORD", "api iad/", "DENY")
	s.await(s.first, s.guide.curl, "shop iad/")
}

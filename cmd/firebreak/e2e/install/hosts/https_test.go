//go:build idle

package hosts

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
	"github.com/firebreak-dev/firebreak/internal/testkit/transcript"
)

func TestTheHTTPSGuideWorksAsPasted(t *testing.T) {
	s := newSite(t)
	s.step("three lines give HTTPS", s.threeLines)
	s.step("a Compose project shares one name", s.composeProject)
	s.step("a second edge uses the user's certificate", s.secondEdge)
	s.step("a deploy fails no request", s.deployWeb)
	s.step("web calls api", s.callBetweenApps)
	s.step("web dials a database by name", s.callDatabase)
	s.step("a failed check shows no secret", s.refuseSecret)
	s.step("the guard survives the firewall's restart", s.restartFirewall)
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

// awaitOutput repeats commands that only read, until they print what their page shows.
func (w *world) awaitOutput(h *hosttest.Host, b transcript.Block) {
	w.t.Helper()
	var out string
	exectest.Poll{Within: poll.Within, Every: time.Second}.Until(w.t, h.Name+"# "+b.Commands, func() (err error) {
		out, err = h.Run(w.t.Context(), "exec 2>&1\n"+b.Commands)
		return cmp.Or(err, b.Check(out))
	})
	w.t.Log(out)
}

func (s *site) threeLines() {
	edge := s.iad.region.edge
	run(s.t, edge, addOwnSite)
	run(s.t, edge, "systemctl enable --now caddy") // as its package does
	find(s.t, s.joinProxy(edge, "iad", s.guide.join, acmeDirectory), "(certificates from "+acmeDirectory+")")
	id := s.paste(s.iad.Host, s.guide.dockerRun, "IMAGE", s.image(s.iad, "shop", v1))
	s.await(s.first, s.guide.curl, "shop iad/")
	s.awaitOutput(s.first, s.guide.routes)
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
			out := s.paste(s.iad.Host, s.guide.deploy+" 2>&1")
			s.t.Log(out)
			if err := s.guide.deployed.Check(out); err != nil {
				s.t.Error(err)
			}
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
	s.awaitOutput(s.first, s.guide.refused)
	s.await(s.first, s.guide.curl+"api -i -u admin:PASSWORD", "api iad/", "DENY")
	s.await(s.first, s.guide.curl, "shop iad/")
}

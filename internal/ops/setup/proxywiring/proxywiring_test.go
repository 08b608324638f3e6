package proxywiring

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

func TestWiringIsRepeatableAndCanBeUndone(t *testing.T) {
	for _, name := range config.ProxyKinds() {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, name)
			stock := h.etc()
			o := Options{Kind: name, ACME: "off", Private: "on"}
			h.wire(o)
			_, later, _ := strings.Cut(h.read("/bin/calls"), "start "+privateUnit)
			if !strings.Contains(later, "start "+kinds[name].unit) {
				t.Errorf("the proxy does not start after its private address:\n%s", h.read("/bin/calls"))
			}
			output := kinds[name].output
			h.write(output, "routes")
			h.write(filepath.Dir(output)+"/."+filepath.Base(output)+".files/a.pem", "key")
			wired := h.etc()
			text := h.read("/edge.toml")
			h.wire(o)
			if diff := cmp.Diff(wired, h.etc()) + cmp.Diff(text, h.read("/edge.toml")); diff != "" || h.called("restart "+kinds[name].unit) {
				t.Errorf("the second run has restarted the proxy, or changed files:\n%s", diff)
			}
			for range 2 {
				if warnings := h.unwire(); len(warnings) > 0 || !cmp.Equal(stock, h.etc()) {
					t.Errorf("%q\n%s", warnings, cmp.Diff(stock, h.etc()))
				}
			}
		})
	}
}

func TestCaddyGetsItsImportAgainUnlessAnotherFileHasIt(t *testing.T) {
	h := newHost(t, "caddy")
	h.wire(Options{Kind: "caddy"})
	h.write("/etc/caddy/sites/routes", "import ../firebreak.caddy\n")
	for text, lacksIt := range map[string]bool{":80 {\n}\n": true, "import sites/*\n": false} {
		h.write(caddyfile, text)
		h.wire(Options{Kind: "caddy"})
		if got := h.read(caddyfile); strings.Contains(got, caddyImport) != lacksIt || h.called("reload-or-restart caddy") != lacksIt {
			t.Errorf("%q became %q, with these calls:\n%s", text, got, h.read("/bin/calls"))
		}
	}
}

func TestAnOldEdgeKeepsItsLinesAndOmittedFlagsTheirValues(t *testing.T) {
	h := newHost(t, "caddy")
	old := h.read("/edge.toml") + "[[template]] # mine\nfrom = '/a'\nto = '/b'\n"
	h.write("/edge.toml", old)
	want := h.wire(Options{Kind: "caddy", ACME: "off", Domains: []string{"a.test"}, Private: "on"}).Edge.Proxy
	want.Domains = []string{"b.test", "c.test"}
	if diff := cmp.Diff(want, h.wire(Options{Domains: want.Domains}).Edge.Proxy); diff != "" {
		t.Error(diff)
	}
	if h.wire(Options{Private: "off"}).Edge.Proxy.Private != "" || h.read(privateUnitFile) != "" {
		t.Error("the private listener stays")
	}
	h.wire(Options{Private: "only"})
	if p := h.wire(Options{Kind: "caddy", Private: "on"}).Edge.Proxy; p.HTTP+p.HTTPS != "" {
		t.Errorf("public ports are open: %+v", p)
	}
	if text := h.read("/edge.toml"); !strings.HasPrefix(text, old) {
		t.Error(text)
	}
	for want, o := range map[string]Options{
		"serves caddy": {Kind: "nginx"}, "one of caddy": {Kind: "apache"}, "no listener": {Private: "off"},
		"--private=only": {Private: "yes"}, "ACME directory": {ACME: "on"}, "such as example.com": {Domains: []string{"*.a.test"}},
	} {
		_, err := h.plan(o)
		wantError(t, err, want)
	}
}

func TestAnObstacleIsNamedBeforeAnyChangeAndItsRemedyWorks(t *testing.T) {
	const absent = "no such file"
	const ss = "/bin/ss -Hlntup"
	socket := func(protocol, address, holder string) string {
		return protocol + " LISTEN 0 511 " + address + ` *:* users:(("` + holder + `",pid=7,fd=4))`
	}
	for _, c := range []struct{ proxy, path, bad, want, good string }{
		{"caddy", "/bin/caddy", absent, "install a current Caddy", fakeProgram},
		{"caddy", "/bin/caddy version", "2.10.2\n", `"2.10.2", but routes need Caddy 2.11`, "v2.11.1 h1:a\n"},
		{"caddy", "/bin/caddy version", "v2.9.1 h1:a", `"v2.9.1", but`, "2.11.2"},
		{"caddy", "/bin/caddy version", "unknown", `"unknown", but`, "v2.12.0-beta.1.0.20270101-18c309b5fa18 h1:a"},
		{"caddy", "/bin/iptables", absent, "apt install iproute2 iptables", fakeProgram},
		{"caddy", "/bin/systemctl cat", "caddy run --resume", "the proxy's package", caddyfile},
		{"caddy", caddyfile, "{\nemail a@a.test\n}\na.test\nfile_server", `below "a.test"`, "a.test,\nb.test {\nfile_server\n}"},
		{"caddy", "/etc/caddy/firebreak.caddy", "mine", "move that file away", absent},
		{"caddy", ss, socket("tcp", "[::]:80", "apache2"), "apache2 listens", socket("tcp", "*:80", "caddy")},
		{"envoy", ss, socket("tcp", "10.0.0.1:443", "docker-proxy"), "docker-proxy listens", socket("udp", "*:443", "openvpn")},
		{"nginx", ss, socket("udp", "0.0.0.0:53", "dnsmasq"), "port 53", socket("udp", "127.0.0.53%lo:53", "dnsmasq")},
		{"nginx", "/bin/nginx -t.fails", "", "present configuration", absent},
		{"nginx", "/bin/systemctl cat.fails", "", "no systemd unit", absent},
		{"nginx", "/etc/nginx/nginx.conf", "# include conf.d/*;", "add 'include", "include /etc/nginx/conf.d/*.conf;"},
		{"haproxy", haproxyConfig, " bind :81,*:443 ssl", "another port", " bind :81,*:8443 ssl"},
		{"haproxy", "/etc/default/haproxy", "CONFIG=/mine", "remove CONFIG", "#CONFIG=/mine"},
		{"traefik", "/bin/traefik version", "Version: 2.11.0", "Traefik 3", "Version: 3.7.0"},
	} {
		t.Run(c.want, func(t *testing.T) {
			h := newHost(t, c.proxy)
			set := func(text string) {
				h.remove(c.path)
				if text != absent {
					h.write(c.path, text)
				}
			}
			set(c.bad)
			before := h.etc()
			o := Options{Kind: c.proxy, ACME: "off", Private: "on"}
			_, err := h.plan(o)
			wantError(t, err, c.want)
			if diff := cmp.Diff(before, h.etc()); diff != "" {
				t.Error(diff)
			}
			set(c.good)
			h.wire(o)
		})
	}
}

func TestASiteBelowTheImportStays(t *testing.T) {
	h := newHost(t, "caddy")
	const site = "a.test {\n}\n"
	want := h.read(caddyfile) + "\n" + site
	h.wire(Options{Kind: "caddy", ACME: "off"})
	h.write(caddyfile, h.read(caddyfile)+site)
	h.unwire()
	if diff := cmp.Diff(want, h.read(caddyfile)); diff != "" {
		t.Error(diff)
	}
}

func TestTraefikGetsTheBalancersAtTheNextJoin(t *testing.T) {
	h := newHost(t, "traefik")
	o := Options{Kind: "traefik", ACME: "off"}
	h.wire(o)
	h.write("/edge.toml", strings.Replace(h.read("/edge.toml"), "[proxy]\nkind", "[proxy]\ntrusted_balancers = ['10.0.0.5']\nkind", 1))
	h.wire(o)
	if static := h.read(kinds["traefik"].static); strings.Count(static, "10.0.0.5/32") != 2 || !h.called("restart traefik") {
		t.Errorf("Traefik has not restarted with the balancer at both entry points:\n%s", static)
	}
}

func TestTheUsersOwnTraefikStaysAsItIs(t *testing.T) {
	h := newHost(t, "traefik")
	h.remove("/bin/systemctl cat.fails")
	o := Options{Kind: "traefik", ACME: "https://ca.test/dir", Private: "on"}
	_, err := h.plan(o)
	wantError(t, err, "move its static configuration")
	h.write(kinds["traefik"].static, "entrypoints: {web: {address: ':80'}}")
	_, err = h.plan(o)
	wantError(t, err, "entryPoints.web.reusePort, entryPoints.websecure, providers")
	_, printed, _ := strings.Cut(err.Error(), "\n")
	h.write(kinds["traefik"].static, strings.ReplaceAll(printed, "/dynamic", "/mine"))
	_, err = h.plan(Options{Kind: "traefik", ACME: "https://other.test/dir"})
	wantError(t, err, "--acme "+o.ACME)
	before := h.etc()
	if p := h.wire(o); len(p.Warnings) > 0 {
		t.Errorf("the printed settings cause warnings: %q", p.Warnings)
	}
	if h.read("/etc/traefik/mine/firebreak-routes.yml") == "" {
		t.Error("the routes are not in the user's directory")
	}
	if warnings := h.unwire(); len(warnings) != 1 || h.called("disable") {
		t.Errorf("Traefik has lost its unit or its address: %q", warnings)
	}
	h.remove(privateUnitFile)
	h.remove(privateScript)
	if diff := cmp.Diff(before, h.etc()); diff != "" {
		t.Error(diff)
	}
}

func TestTheUsersOwnTraefikGetsAWarningIfItCutsUploads(t *testing.T) {
	const yml = "providers: {file: {directory: /mine}}\nentryPoints: {other: {}, web: {%s}, websecure: {%s}}"
	const toml = "providers.file.directory = '/mine'\n[entryPoints.web]\n%s\n[entryPoints.websecure]\n%s"
	limit := func(value string) string { return "transport: {respondingTimeouts: {readTimeout: " + value + "}}" }
	for _, tc := range []struct{ file, text, want string }{
		{"traefik.yml", fmt.Sprintf(yml, "", ""), "web, websecure"},
		{"traefik.yml", fmt.Sprintf(yml, limit("1h"), limit("0s")), "web"},
		{"traefik.yml", fmt.Sprintf(yml, limit("0"), limit("600")), "websecure"},
		{"traefik.yml", fmt.Sprintf(yml, limit("'0'"), strings.ToLower(limit("0m"))), ""},
		{"traefik.toml", fmt.Sprintf(toml, "transport.respondingTimeouts.readTimeout = 0", "address = ':443'"), "websecure"},
	} {
		h := newHost(t, "traefik")
		h.write("/etc/traefik/"+tc.file, tc.text)
		p, err := h.plan(Options{Kind: "traefik", ACME: "off"})
		must(t, err)
		if !strings.Contains(p.Warnings[0], "firebreak-health") {
			t.Errorf("got %q, want a warning about the health URL", p.Warnings)
		}
		_, got, _ := strings.Cut(strings.Join(p.Warnings, "\n"), "restart Traefik: ")
		if got != tc.want {
			t.Errorf("%s\ngot %q, want a warning for %q", tc.text, p.Warnings, tc.want)
		}
	}
}

func TestAnEditedFileStaysAndItsProxyCanStart(t *testing.T) {
	h := newHost(t, "envoy")
	k := kinds["envoy"]
	h.wire(Options{Kind: "envoy"})
	edited := h.read(k.static) + "# mine\n"
	if !strings.Contains(edited, proxyconfig.EnvoySocket(k.output)) || !strings.Contains(edited, k.output) {
		t.Errorf("Envoy does not find the edge:\n%s", edited)
	}
	h.write(k.static, edited)
	h.write(k.output, "routes")
	h.wire(Options{Kind: "envoy"})
	h.unwire()
	if h.read(k.static) != edited || h.read(k.output) != k.empty || h.called("disable") {
		t.Error(h.etc(), h.read("/bin/calls"))
	}
}

func TestASecondRunMakesUpForAMissedRestart(t *testing.T) {
	h := newHost(t, "haproxy")
	h.write("/bin/systemctl enable.fails", "")
	p, err := h.plan(Options{Kind: "haproxy"})
	must(t, err)
	wantError(t, p.Apply(t.Context()), "journalctl -u haproxy")
	h.remove("/bin/systemctl enable.fails")
	h.wire(Options{Kind: "haproxy"})
	if !h.called("restart haproxy") {
		t.Error(h.read("/bin/calls"))
	}
}

func FuzzTheHostsTextsCauseNoPanic(f *testing.F) {
	f.Add("(a) {\n}\n[::1%lo]:80\n{\n}")
	f.Fuzz(func(t *testing.T, text string) {
		_, port := splitListener(text)
		if site := siteWithoutBraces(text); !strings.Contains(text, site) || !strings.HasSuffix(text, port) {
			t.Errorf("got the site %q and the port %q", site, port)
		}
	})
}

package template

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const routeList = `;{{range routes}}{{.}} {{if .Closed}}503{{else}}{{.App}}{{.Settings}}{{end}};{{end}}`

func claiming(region, address string, routes ...string) routertest.Machine {
	return healthy(region, address, address, func(m *regionv1.Machine) { m.Metadata, _ = trait.Set("", trait.Traits{Routes: routes}) })
}

// routeProxy is a proxy in iad with the route web.test. Its check refuses the lines of the file "refused",
// and its reload fails for the word "crash".
type routeProxy struct {
	homeProxy
	proxy       backend.Proxy
	minInterval time.Duration
}

func newRouteProxy(t *testing.T, text string, minInterval time.Duration) *routeProxy {
	p := &routeProxy{proxy: backend.Proxy{Settings: t.TempDir(), Certificates: t.TempDir(), Private: "127.0.0.1:80"}, minInterval: minInterval}
	p.fixture = &fixture{Router: routertest.Start(t), t: t, dir: t.TempDir()}
	p.catalog, _ = p.Catalog(catalog.Config{Home: "iad", AllApps: true, Routes: true})
	p.set("web", claiming("iad", "10.0.0.1", "web.test"))
	routertest.Located(t, p.catalog, "web")
	routertest.Eventually(t, true, func() bool {
		_, found := backend.Routes(p.catalog).Match("web.test", "/")
		return found
	})
	p.refuse("bad")
	p.restart(text)
	routertest.Eventually(t, nil, func() error { return p.update(0) })
	return p
}

func (p *routeProxy) refuse(word string) { write(p.t, p.path("refused"), word+"\n") }

func (p *routeProxy) restart(text string) {
	p.r = p.renderer(Config{Routes: true, Proxy: p.proxy}, text, Spec{
		To: p.path("to"), MinInterval: p.minInterval,
		Check:  "cd " + p.dir + " && ! grep -of refused to",
		Reload: "cd " + p.dir + " && ! grep crash to && cp to proxy && printf . >>reloads",
	})
	p.job = p.r.jobs[0]
	p.job.parts.load(p.job.files[0])
}

func (p *routeProxy) wantAlarm(want string) {
	p.t.Helper()
	if got := fmt.Sprint(p.r.Alarms().Texts()); !strings.Contains(got, want) {
		p.t.Errorf("alarms: %s; want %q", got, want)
	}
}

func (p *routeProxy) writeCertificate(name string, hosts ...string) {
	private, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	x := &x509.Certificate{DNSNames: hosts, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, x, x, private.Public(), private)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(err, keyErr); err != nil {
		p.t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	write(p.t, p.proxy.Certificates+"/"+name, string(text))
}

func TestARefusedRouteCostsOnlyItselfAlsoAfterARestart(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	p.set("api", claiming("iad", "10.0.0.2", "a.test", "bad.test", "c.test"))
	p.want(1, ";a.test api;c.test api;web.test web;")
	p.wantAlarm("route bad.test is left out")
	if !p.approves(t.Context()) {
		t.Error("the edge fails as a canary")
	}
	p.set("api")
	p.restart(routeList)
	p.want(2, ";a.test 503;c.test 503;web.test web;")

	reloads := read(p.path("reloads"))
	p.job.parts.retryAt = time.Time{}
	if err := p.update(3); err != nil || read(p.path("reloads")) != reloads {
		t.Errorf("another try of the route has caused a reload or an error: %v", err)
	}
	p.refuse("nothing")
	p.job.parts.retryAt = time.Time{}
	p.want(4, ";a.test 503;bad.test 503;c.test 503;web.test web;")
	p.wantAlarm("[]")
}

func TestRefusedSettingsCloseOnlyTheirRoutes(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	file := write(t, p.proxy.Settings+"/web.test+admin.conf", "+bad")
	p.restart(routeList)
	p.want(1, ";web.test/admin 503;web.test web;")
	p.wantAlarm(file)
	write(t, file, "+login")
	p.want(2, ";web.test/admin web+login;web.test web;")
	p.wantAlarm("[]")

	p.refuse("login") // as if a file had vanished that the settings include
	p.set("api", claiming("iad", "10.0.0.2", "a.test"))
	p.want(3, ";a.test api;web.test/admin 503;web.test web;")
}

func TestAMistakeInTheTemplateTakesNoRouteAway(t *testing.T) {
	p := newRouteProxy(t, routeList, 0)
	p.restart(routeList + "{{range routes}}bad{{end}}")
	p.want(1, ";web.test web;")
	p.wantAlarm("check")
}

func TestARefusedCertificateCostsOnlyItself(t *testing.T) {
	p := newRouteProxy(t, `;{{range certificates}}{{.Names}}{{end}}`, 0)
	p.writeCertificate("a.pem", "bad.test")
	p.writeCertificate("b.pem", "bad.test")
	p.writeCertificate("c.pem", "web.test")
	p.want(1, ";[web.test]")
	p.wantAlarm("a.pem is left out")
	p.wantAlarm("b.pem is left out")
}

func TestARefusedRenewalKeepsThePreviousCertificate(t *testing.T) {
	const text = `;{{range certificates}}{{.Names}}{{.File}}{{end}}`
	p := newRouteProxy(t, text, 0)
	p.writeCertificate("a.pem", "web.test")
	p.refuse("bad[.]test") // a fingerprint may contain "bad"
	for hour := range int64(3) {
		if err := p.update(1 + hour); !strings.HasPrefix(read(p.path("proxy")), ";[web.test]") {
			t.Fatalf("hour %d: got %q; error: %v", hour, read(p.path("proxy")), err)
		}
		if hour > 0 {
			p.wantAlarm("a.pem is left out")
			p.restart(text)
		}
		p.writeCertificate("a.pem", "web.test", "bad.test")
	}
}

func TestAHalfRenewedCertificateSurvivesARestart(t *testing.T) {
	const text = `;{{range certificates}}{{.Names}}{{.File}}{{end}}`
	p := newRouteProxy(t, text, 0)
	p.writeCertificate("a.pem", "web.test")
	p.writeCertificate("b.pem", "other.test")
	p.refuse("nothing") // a fingerprint may contain "bad"
	wantCertificates := func(hour int64, want int) {
		t.Helper()
		if err := p.update(hour); err != nil || strings.Count(read(p.path("proxy")), ".test]") != want {
			t.Fatalf("got %q, want %d certificates; error: %v", read(p.path("proxy")), want, err)
		}
	}
	wantCertificates(1, 2)
	write(t, p.proxy.Certificates+"/a.pem", "-----BEGIN")
	p.restart(text)
	wantCertificates(2, 2)
	p.wantAlarm("a.pem")
	for i, name := range []string{"/b.pem", "/a.pem"} {
		if err := os.Remove(p.proxy.Certificates + name); err != nil {
			t.Fatal(err)
		}
		wantCertificates(int64(3+i), 1-i)
	}
}

func TestARenewalReplacesThePrivateCopyOfACertificate(t *testing.T) {
	p := newRouteProxy(t, `{{define "list"}}{{range sites}}{{with .Certificate}}{{.File}}{{end}}{{end}}{{end}}{{attachment "list"}}`, 0)
	p.refuse("nothing") // a fingerprint may contain "bad"
	var previous string
	for hour := range int64(2) {
		p.writeCertificate("a.pem", "*.test")
		err := p.update(1 + hour)
		path := read(read(p.path("proxy")))
		if read(path) != read(p.proxy.Certificates+"/a.pem") || read(previous) != "absent" {
			t.Fatalf("want a current copy in %s, and none in %s; error: %v", path, previous, err)
		}
		if info, _ := os.Stat(path); info.Mode() != 0o640 {
			t.Errorf("the key has the mode %v", info.Mode())
		}
		previous = path
	}
}

func TestAProxyWithoutAReloadStillFindsThePreviousCertificate(t *testing.T) {
	const text = `;{{range certificates}}{{.File}}{{end}}`
	p := newRouteProxy(t, text, 0)
	p.job = p.renderer(Config{Routes: true, Proxy: p.proxy}, text, Spec{To: p.path("to")}).jobs[0]
	for hour, want := range []int{1, 2, 2} {
		p.writeCertificate("a.pem", fmt.Sprint(strings.Repeat("a", 1+10*hour), ".test"))
		err := p.update(int64(1 + hour))
		if copies, _ := os.ReadDir(attachmentsOf(p.path("to"))); err != nil || len(copies) != want {
			t.Errorf("%d copies, want %d; error: %v", len(copies), want, err)
		}
	}
}

func TestSettingsWithAMistypedNameRaiseAnAlarm(t *testing.T) {
	p := newRouteProxy(t, `;{{certificates}}`, 0) // like Envoy's template, it reads no routes
	file := write(t, p.proxy.Settings+"/wep.test.conf", "")
	awaitAlarm := func(want string) {
		routertest.Eventually(t, true, func() bool {
			p.job.directories.read()
			p.job.findUnmatchedSettings()
			return strings.Contains(fmt.Sprint(p.r.Alarms().Texts()), want)
		})
	}
	awaitAlarm(file)
	if err := os.Rename(file, p.proxy.Settings+"/web.test.conf"); err != nil {
		t.Fatal(err)
	}
	awaitAlarm("[]")
}

func TestAnAlarmSaysIfItListsOnlyTheFirstProblems(t *testing.T) {
	p := newRouteProxy(t, `;{{certificates}}`, 0)
	for i, want := range []string{"with a problem: ", "with 2 problems: (1)", "with 3 problems: (1)", "with 4 problems, of which these are the first 3: (1)"} {
		write(t, fmt.Sprintf("%s/%d.pem", p.proxy.Certificates, i), "-----BEGIN")
		p.restart(`;{{certificates}}`)
		if err := p.update(0); err != nil {
			t.Fatal(err)
		}
		p.wantAlarm(want)
	}
}

func TestSitesWithDifferentPathsShareAGroupUnlessTheyHaveSettings(t *testing.T) {
	sites := []Site{{Host: "login.test", Routes: []Route{{Path: "/0", Settings: "login", Closed: true}}}}
	for i := range maxPlainSites + 2 {
		sites = append(sites, Site{Host: fmt.Sprint(i, ".test"), Routes: []Route{{Path: fmt.Sprint("/", i), Closed: true}}})
	}
	if groups := alike(sites); len(groups) != 3 || len(groups[0]) != 1 || len(groups[1]) != maxPlainSites {
		t.Errorf("got %d groups, want one for the login, a full one, and the rest", len(groups))
	}
}

func TestARouteOfTheHomeWaitsForNoForeignOne(t *testing.T) {
	p := newRouteProxy(t, routeList, 90*time.Minute)
	p.set("far", claiming("ams", "10.0.1.1", "far.test"))
	p.want(2, ";far.test far;web.test web;")
	p.set("api", claiming("iad", "10.0.0.2", "a.test"))
	p.want(3, ";a.test api;far.test far;web.test web;")
	p.set("far", claiming("ams", "10.0.1.1", "crash.test"))
	p.set("api")
	p.want(6, ";a.test 503;far.test 503;web.test web;")
	if fmt.Sprint(p.r.Refused("far")) != "[{ams far}]" {
		t.Error("a route that fails the reload passes its trial")
	}
}

func TestMachinesConcernOnlyATemplateThatReadsThem(t *testing.T) {
	for text, want := range map[string]bool{routeList + "{{range privateApps}}{{.App}}{{end}}": false, "{{range pools}}{{.Endpoints}}{{end}}": true} {
		p := newRouteProxy(t, text, 0)
		p.set("web", claiming("iad", "10.0.0.2", "web.test"))
		if own, _ := p.job.takeChanges(); own != want || p.job.concerns("web") != want {
			t.Errorf("%s: rendered for a machine: %v", text, own)
		}
		p.set("db", healthy("iad", "a", "10.0.0.3"))
		if own, _ := p.job.takeChanges(); !own || !NeedRoutes(p.job.files) {
			t.Errorf("%s: misses a new private app", text)
		}
	}
}

func TestACheckWithoutAReloadFindsTheNeighboursOfTheFile(t *testing.T) {
	f := start(t)
	neighbour := write(t, f.path("mime.types"), "types")
	check := func(path string) error {
		return f.renderer(Config{}, path, Spec{To: f.path("to"), Check: "cat $(dirname {})/" + path}).Once(t.Context(), time.Minute)
	}
	if err := check("mime.types"); err != nil || read(neighbour) != "types" {
		t.Errorf("error %v; the neighbour has %q", err, read(neighbour))
	}
	if err := check("../absent/mime.types"); !strings.Contains(fmt.Sprint(err), "use absolute paths") {
		t.Error(err)
	}
}

//go:build integration

package routes

import (
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// This test follows the rules in docs/reference/requests.md. Most of its time is one wait of 75 s, which
// all proxies share.
func TestTheAppGetsTheRequestAsItWasSent(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	apps := w.startApps(t)
	cases := map[string]func(*testing.T){}
	for _, r := range releases() {
		cases[r.name+"/defaults"] = func(t *testing.T) {
			c := apps.behind(t, w, r, func(*realproxy.Config) {})
			together(t, map[string]func(*testing.T){
				"TheProxyWaits":                c.testWaiting,
				"AHangUpIsRepeatedRarely":      c.testHangUp,
				"AHandshakeMayBeLate":          c.testLateHandshake,
				"AnUploadMayBeRefused":         c.testEarlyAnswer,
				"EachRequestHasItsConnection":  c.testNewConnections,
				"NoUpgradeOpensATunnel":        c.testTunnels,
				"HeadersArrive":                c.testUnusualHeaders,
				"OddClientsAreServed":          c.testOddClients,
				"TheAppGetsThePathOfItsLogin":  c.testPathsWithLogins,
				"OtherHostsGetOddPaths":        c.testPathsWithoutLogins,
				"AClientCannotForgeItsAddress": c.testForgedHeaders,
			})
		}
		cases[r.name+"/configured"] = func(t *testing.T) {
			c := apps.behind(t, w, r, func(cfg *realproxy.Config) {
				cfg.Name += "-configured"
				cfg.Routes.IdleTimeout = shortIdle.String()
				cfg.Routes.TrustedBalancers = []string{balancerIP}
				if r.name == string(realproxy.Caddy) {
					addDocumentedOptions(t, filepath.Join(cfg.Dir, "caddy"))
				}
			})
			together(t, map[string]func(*testing.T){
				"NothingIsRepeatedAfterATimeOut": c.atBothListeners(c.timeOut),
				"DataKeepsAnAnswerAlive":         c.atBothListeners(c.tricklingAnswer),
				"DataKeepsAnUploadAlive":         c.atBothListeners(c.tricklingUpload),
				"SilenceEndsAStream":             c.atBothListeners(c.silentStream),
				"SilenceEndsAnUpload":            c.atBothListeners(c.silentUpload),
				"NoUpgradeOpensATunnel":          c.testBalancersTunnels,
				"OptionsLetHeadersPass":          c.testCaddysOptions,
				"ABalancerIsBelieved":            c.testBalancer,
				"ABalancerMaySpellAnAddress":     c.testBalancersSpellings,
				"NobodyElseIsBelieved":           c.testOthersThanTheBalancer,
			})
		}
	}
	cases["Transport/defaults"] = func(t *testing.T) { apps.behindTransport(t, w).testWaiting(t) }
	together(t, cases)
}

// release is a program of a proxy.
type release struct {
	name    string
	kind    realproxy.Kind
	program string // below realproxy.Tools; empty for the one that the other tests run
}

const (
	olderCaddy  = "older-caddy"
	newestNginx = "current-nginx"
)

// releases has the newest Caddy and nginx, and older ones whose defaults differ.
func releases() []release {
	all := []release{{olderCaddy, realproxy.Caddy, "older-caddy/bin/caddy"}, {newestNginx, realproxy.Nginx, "current-nginx/sbin/nginx"}}
	for _, kind := range proxies {
		all = append(all, release{name: string(kind), kind: kind})
	}
	return all
}

func (r release) choose(t *testing.T) func(*realproxy.Config) {
	return func(cfg *realproxy.Config) {
		cfg.Name = "edge-" + r.name
		if r.program != "" {
			cfg.Program = need.Program(t, filepath.Join(realproxy.Tools(), r.program))
		}
	}
}

func (c contract) testWaiting(t *testing.T) {
	together(t, map[string]func(*testing.T){
		"ALateAnswerRunsOnce":         c.atBothListeners(c.lateAnswer),
		"AMachineMayReadLate":         c.atBothListeners(c.busyMachine),
		"AnUploadMayPause":            c.atBothListeners(c.pausedUpload),
		"AClientMayReadLate":          c.atBothListeners(c.lateReader),
		"EventsPassAtOnceAndMayPause": c.atBothListeners(c.events),
		"AWebSocketMayPause":          c.testSilentSocket,
	})
}

// together runs subtests at the same time. With t.Parallel, only one for each processor would wait.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var all sync.WaitGroup
	for name, test := range tests {
		all.Go(func() { t.Run(name, test) })
	}
	all.Wait()
}

// contract is a proxy in front of the apps.
type contract struct {
	*front
	apps    *apps
	release string
}

// behind starts a proxy, and waits until it serves all apps. Each has a login, which its path /public
// lacks and /public/admin has again. A response header stands for that login.
func (a *apps) behind(t *testing.T, w *world, r release, change func(*realproxy.Config)) contract {
	kind := r.kind
	f := w.startFront(t, kind, r.choose(t), change, func(cfg *realproxy.Config) {
		samples := kind.Settings()
		cfg.Routes.Settings = t.TempDir()
		for _, server := range servers {
			for path, text := range map[string]string{"": samples.Header, "+public": "", "+public+admin": samples.Header} {
				writeFile(t, cfg.Routes.Settings, server+"."+plain+path+"."+samples.Ext, text)
			}
		}
	})
	if kind == realproxy.Nginx { // its workers run as another user, and keep uploads in files
		for _, dir := range []string{filepath.Dir(f.Dir), f.Dir, filepath.Join(f.Dir, "nginx")} {
			harness.Check(t, os.Chmod(dir, 0o711))
		}
	}
	for _, server := range servers {
		f.http.await(t, request{host: server + "." + plain}, server)
		f.https.await(t, request{host: server + "." + secure}, server)
		f.private.await(t, request{host: server + ".firebreak.internal"}, server)
	}
	f.http.await(t, request{host: "single." + plain}, "go")
	return contract{f, a, r.name}
}

// behindTransport starts a proxy in Go. It has no private listener.
func (a *apps) behindTransport(t *testing.T, w *world) contract {
	c := w.newCatalog(t)
	routertest.Run(t, c.Run)
	proxy := &httputil.ReverseProxy{Rewrite: (*httputil.ProxyRequest).SetXForwarded, Transport: c.RouteTransport(), ErrorHandler: catalog.Refuse}
	insecure := httptest.NewServer(proxy)
	t.Cleanup(insecure.Close)
	secured := httptest.NewUnstartedServer(proxy)
	secured.EnableHTTP2 = true
	secured.StartTLS()
	t.Cleanup(secured.Close)
	f := &front{
		http:  listener{address: insecure.Listener.Addr().String()},
		https: listener{address: secured.Listener.Addr().String(), tls: true},
	}
	for _, server := range servers {
		f.http.await(t, request{host: server + "." + plain}, server)
	}
	return contract{front: f, apps: a}
}

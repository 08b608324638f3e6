//go:build integration

package proxies

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// sharedHost is nginx or HAProxy with a shipped template beside the user's own files.
type sharedHost struct {
	*oneHost
	kind realproxy.Kind
	own  string // address of the user's site, which leads to the app blog
	spec template.Spec
}

// newSharedHost starts the proxy and the edge. ownSites is further text for nginx.
func newSharedHost(t *testing.T, name, ownSites string) *sharedHost {
	kind := realproxy.Kind(strings.TrimSuffix(name, "-routes"))
	h := &sharedHost{oneHost: newOneHost(t, kind), kind: kind}
	h.own = h.freeAddress()
	h.must(os.Mkdir(h.path("settings"), 0o700))
	text := example(name)
	h.spec.From = h.write("template", strings.NewReplacer(":8080", "LISTEN", "8080", "LISTEN", "user haproxy", "", "group haproxy", "").Replace(text))
	if kind == realproxy.Nginx {
		h.spec.To = h.write("output", "upstream app_blog { server 127.0.0.1:1 down; }")
		h.write("site", "server { listen "+h.own+"; location / { proxy_pass http://app_blog; } }\n"+ownSites)
		args := []string{"-p", h.dir, "-e", "stderr", "-c", h.write("nginx.conf", `daemon off; pid pid; events {} http {
			access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
			include site; include output; }`)}
		h.spec.Check = h.program + " -t " + strings.Join(args, " ")
		h.spec.Reload = h.reload("HUP")
		h.startProxy(args...)
	} else {
		h.spec.To = h.write("output", "backend app_blog\n")
		own := h.write("haproxy.cfg", "defaults\n mode http\nfrontend own\n bind "+h.own+"\n default_backend app_blog\n")
		h.spec.Check = h.program + " -c -f " + own + " -f " + h.spec.To
		h.spec.Reload = h.reload("USR2")
		h.startProxy("-W", "-db", "-n", "256", "-p", h.path("pid"), "-f", own, "-f", h.spec.To)
	}
	h.awaitEmptyBlog()
	h.runEdge()
	return h
}

func (h *sharedHost) runEdge() {
	e, err := edge.New(edge.Config{
		Identity: h.Client, Routers: []string{h.Addr}, Apps: []string{"*"}, Templates: []template.Spec{h.spec},
		Proxy: backend.Proxy{HTTP: h.listen, Settings: h.path("settings")},
	})
	h.must(err)
	h.stopEdge = routertest.Run(h.t, e.Run)
}

// send returns the text of an answer, or a status other than 200.
func (h *sharedHost) send(address, host, path string) string {
	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "http://"+address+path, nil)
	h.must(err)
	req.Host = host
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}).Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return strconv.Itoa(resp.StatusCode)
	}
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

func (h *sharedHost) awaitAt(address, host, path, want string) {
	h.t.Helper()
	routertest.Eventually(h.t, path+" "+want, func() string { return path + " " + h.send(address, host, path) })
}

func (h *sharedHost) awaitEmptyBlog() {
	h.awaitAt(h.own, "blog", "/", map[realproxy.Kind]string{realproxy.Nginx: "502", realproxy.HAProxy: "503"}[h.kind])
}

func withRoutes(routes ...string) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) { m.Metadata, _ = trait.Set("", trait.Traits{Routes: routes}) }
}

func shopAt(address, protocol string) routertest.Machine {
	at := netip.MustParseAddrPort(address)
	service := &regionv1.Service{Name: "http", Port: uint32(at.Port()), Protocol: protocol}
	return routertest.Healthy("iad", fmt.Sprint("m", at.Port()), at.Addr().String(), routertest.Serving(service), withRoutes("shop.test"))
}

func TestAnUpstreamThatTheUsersSiteNamesNeverVanishes(t *testing.T) {
	for _, name := range []string{"nginx", "haproxy", "nginx-routes", "haproxy-routes"} {
		t.Run(name, func(t *testing.T) {
			h := newSharedHost(t, name, "")
			h.Set("blog", h.machine("blog"))
			h.awaitAt(h.own, "blog", "/", "blog")
			h.Set("blog")
			h.awaitEmptyBlog()
			h.stopEdge()
			h.Set("shop", h.machine("shop", withRoutes("shop.test")))
			h.runEdge()
			h.await("shop.test", "shop")
		})
	}
}

func TestTemplatesForAllAppsSpeakTLSToAMachineThatAsksForIt(t *testing.T) {
	for _, kind := range []realproxy.Kind{realproxy.Nginx, realproxy.HAProxy, realproxy.Traefik, realproxy.EnvoyFile} {
		t.Run(string(kind), func(t *testing.T) {
			var h *oneHost
			if kind == realproxy.Nginx || kind == realproxy.HAProxy {
				h = newSharedHost(t, string(kind), "").oneHost
			} else {
				h = newWatchingHost(t, kind)
			}
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "tls") }))
			server.Config.ErrorLog = log.New(io.Discard, "", 0) // health checks end in the handshake
			server.StartTLS()
			t.Cleanup(server.Close)
			h.Set("shop", shopAt(server.Listener.Addr().String(), "https"))
			h.Set("web", h.machine("plain"))
			h.await("shop", "tls")
			h.await("web", "plain")
		})
	}
}

// newWatchingHost starts Traefik or Envoy with a shipped template, and the edge once the proxy watches its file.
// Envoy also gets a route of the user's, from the path /own to the app web.
func newWatchingHost(t *testing.T, kind realproxy.Kind) *oneHost {
	h := newOneHost(t, kind)
	text := example("traefik")
	if kind == realproxy.Traefik {
		h.startProxy("--entrypoints.web.address="+h.listen, "--providers.file.filename="+h.write("output.yaml", ""),
			"--providers.providersThrottleDuration=200ms", "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false")
	} else {
		text = example("envoy-clusters")
		main := example("envoy")
		ip, port, _ := net.SplitHostPort(h.listen)
		main = strings.NewReplacer(
			"  ads_config:", "  # ads_config:", "0.0.0.0, port_value: 8080", ip+", port_value: "+port,
			"{ads: {}}", fmt.Sprintf("{path_config_source: {path: %q}}", h.write("output.yaml", "resources: []\n")),
			"- match: {prefix: /}", "- {match: {path: /own}, route: {cluster: web}}\n              - match: {prefix: /}",
		).Replace(main)
		h.startProxy("-c", h.write("envoy.yaml", main), "--disable-hot-restart", "--concurrency", "1", "--log-level", "warn")
	}
	h.await("web", map[realproxy.Kind]string{realproxy.Traefik: "404", realproxy.EnvoyFile: "503"}[kind])
	h.startEdge(template.Spec{From: h.write("template", text), To: h.path("output.yaml")})
	return h
}

func TestAUsersRouteInEnvoyTriesAnotherMachine(t *testing.T) {
	h := newWatchingHost(t, realproxy.EnvoyFile)
	h.Set("web", h.machine("old"))
	h.await("own", "old")
	const closedPort = 1
	dead := routertest.Healthy("iad", "dead", "127.0.0.1", routertest.Serving(&regionv1.Service{Name: "http", Port: closedPort}))
	h.Set("web", dead, h.machine("new"))
	answers := 0
	routertest.Eventually(t, 20, func() int {
		if got := h.get("own"); got == "new" {
			answers++
		} else if got != "old" {
			t.Fatalf("a request got %q", got)
		}
		return answers
	})
}

func TestNoPathAvoidsTheLoginOfAHost(t *testing.T) {
	for name, login := range map[string]string{
		"nginx-routes":   "auth_basic shop;\nauth_basic_user_file /dev/null;",
		"haproxy-routes": "http-request auth",
	} {
		t.Run(name, func(t *testing.T) {
			h := newSharedHost(t, name, "")
			h.write("settings/shop.test.conf", login)
			h.write("settings/shop.test+open.conf", "")
			h.Set("shop", h.machine("shop", withRoutes("shop.test", "shop.test/api")))
			h.awaitAt(h.listen, "shop.test", "/open/a..b?x=/../", "shop")
			for _, path := range []string{"/", "/api", "/openx", "/OPEN", "/open%3Bx", "/x/open"} {
				h.awaitAt(h.listen, "SHOP.test.:80", path, "401")
			}
			for _, path := range []string{
				"/open/..", "/api/../open", "/api/%2e%2E%2Fopen", "/open/..;/api", "/open/..%5Capi", "/open%00", "//api", "/open;x", "/%6Fpen",
			} {
				h.awaitAt(h.listen, "shop.test", path, "400")
			}
		})
	}
}

func TestNginxKeepsTheUsersSitesBesideRoutes(t *testing.T) {
	h := newSharedHost(t, "nginx-routes", `server_names_hash_bucket_size 64;
		server { listen LISTEN default_server; server_name _; return 200 default; }
		server { listen LISTEN; server_name own.test; return 200 own; }`)
	h.write("settings/shop.test+.well-known.conf", "location ~ . { return 200 local; }")
	h.Set("shop", h.machine("shop", withRoutes("own.test", "*.test")))
	h.await("shop.test", "shop")
	h.await("own.test", "own")
	h.await("other.example", "default")
	h.awaitAt(h.listen, "shop.test", "/.well-known/a", "local")
}

func TestNginxAppliesSettingsOnceToARepeatedRequest(t *testing.T) {
	h := newSharedHost(t, "nginx-routes", "")
	h.write("settings/shop.test.conf", "rewrite ^/a(/.*) $1 break;\nproxy_set_header X-Team red;")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Host, r.URL.Path, " ", r.Header.Get("X-Team"))
	}))
	t.Cleanup(server.Close)
	backup := shopAt(server.Listener.Addr().String(), "")
	backup.Suspect = true // so the first round tries the two dead machines
	h.Set("shop", backup, shopAt(h.freeAddress(), ""), shopAt(h.freeAddress(), ""))
	var first string
	routertest.Eventually(t, true, func() bool {
		first = h.send(h.listen, "shop.test", "/a/a/x")
		return first != "404" && !strings.HasPrefix(first, "Get ")
	})
	if first != "shop.test/a/x red" {
		t.Errorf("the machine has received %q", first)
	}
}

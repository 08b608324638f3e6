//go:build integration

package proxies

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// oneHost is a real proxy and an edge in this process. Its router says what the test tells it.
type oneHost struct {
	*routertest.Router
	t                    *testing.T
	program, dir, listen string
	stopEdge             func()
}

func newOneHost(t *testing.T, kind realproxy.Kind) *oneHost {
	program := programOf(t, kind)
	t.Parallel()
	h := &oneHost{Router: routertest.Start(t), t: t, program: program, dir: t.TempDir()}
	h.listen = h.freeAddress()
	return h
}

func (h *oneHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *oneHost) freeAddress() string {
	address, err := loopback.Free()
	h.must(err)
	return address
}

func (h *oneHost) path(name string) string { return filepath.Join(h.dir, name) }

// write writes a file in which LISTEN stands for the proxy's address.
func (h *oneHost) write(name, text string) string {
	h.must(os.WriteFile(h.path(name), []byte(strings.ReplaceAll(text, "LISTEN", h.listen)), 0o600))
	return h.path(name)
}

// reload returns the example's reload command, on a host without pgrep.
func (h *oneHost) reload(signal string) string {
	text, _ := proxyconfig.Text("reload")
	h.must(os.Mkdir(h.path("bin"), 0o700))
	for _, name := range []string{"sh", "grep", "date", "sleep"} {
		program, err := exec.LookPath(name)
		h.must(cmp.Or(err, os.Symlink(program, h.path("bin/"+name))))
	}
	return fmt.Sprintf("PATH=%s sh %s %s %s", h.path("bin"), h.write("reload.sh", text), signal, h.path("pid"))
}

// example returns an example that serves all apps.
func example(name string) string {
	text, _ := proxyconfig.Text(name)
	return realproxy.ForAllApps(text)
}

func (h *oneHost) startEdge(templates ...template.Spec) *edge.Edge {
	e, err := edge.New(edge.Config{
		Identity: h.Client, Routers: []string{h.Addr}, Apps: []string{"*"}, Templates: templates,
		DNS: netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "firebreak.internal", DNSTTL: 1, DNSRate: 1000,
	})
	h.must(err)
	h.stopEdge = routertest.Run(h.t, e.Run)
	h.t.Cleanup(func() {
		if h.t.Failed() {
			h.t.Log("the edge: ", e.Ready())
		}
	})
	return e
}

func (h *oneHost) startProxy(args ...string) {
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, h.program, args...)
	cmd.Stderr, cmd.WaitDelay, cmd.SysProcAttr = h.t.Output(), time.Minute, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	h.must(cmd.Start())
	h.t.Cleanup(func() { stop(); _ = cmd.Wait() })
}

// machine starts a server that answers with its name and the header X-Team of the request.
func (h *oneHost) machine(name string, changes ...func(*regionv1.Machine)) routertest.Machine {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, name, r.Header.Get("X-Team")) }))
	h.t.Cleanup(server.Close)
	port := uint32(server.Listener.Addr().(*net.TCPAddr).Port)
	return routertest.Healthy("iad", name, "127.0.0.1", append(changes, routertest.Serving(&regionv1.Service{Name: "http", Port: port}))...)
}

// get returns the text of the answer to a request for an app, or a status other than 200. The path names
// the app too, for the proxy's log.
func (h *oneHost) get(app string) string {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}
	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "http://"+h.listen+"/"+app, nil)
	h.must(err)
	req.Host = app
	resp, err := client.Do(req)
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

// await waits until get returns a text.
func (h *oneHost) await(app, want string) {
	h.t.Helper()
	routertest.Eventually(h.t, want, func() string { return h.get(app) })
}

// The server of an ended machine goes on answering here, as that of another app at its address would.
func TestHAProxyByDNSDropsTheLastMachineOfAnApp(t *testing.T) {
	h := newOneHost(t, realproxy.HAProxyDNS)
	h.Set("web", h.machine("a"))
	text, _ := proxyconfig.Text("haproxy-dns")
	text = strings.NewReplacer(":8080", "LISTEN", "127.0.0.1:7753", h.startEdge().Addresses().DNS, "user haproxy", "", "group haproxy", "").Replace(text)
	h.startProxy("-db", "-n", "256", "-f", h.write("haproxy.cfg", text))
	h.await("web", "a")
	h.Set("web", h.machine("b", routertest.Starting))
	h.await("web", "503")
	h.Set("web", h.machine("b"))
	h.await("web", "b")
	h.Silence("ams")
	h.Set("web")
	h.await("web", "503")
}

const nginxTempPaths = "client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;"

func TestNginxTakesFilesThatReferToEachOther(t *testing.T) {
	h := newOneHost(t, realproxy.Nginx)
	h.Set("old", h.machine("a"))
	h.write("temp.inc", nginxTempPaths)
	const main = "daemon off; pid pid; events {} http { access_log off; include temp.inc; include *.part; }"
	args := []string{"-p", h.dir, "-e", "stderr", "-c"}
	h.startProxy(append(args, h.write("nginx.conf", main))...)
	routertest.Eventually(t, true, func() bool { pid, _ := os.ReadFile(h.path("pid")); return len(pid) > 0 })
	check, reload := h.program+" -t "+strings.Join(args, " "), h.reload("HUP")
	file := func(to, text, checked string) template.Spec {
		return template.Spec{From: h.write(to+".tmpl", text), To: h.path(to), Check: check + " " + checked, Reload: reload}
	}
	h.startEdge(
		file("nginx.conf", main, "{}"),
		file("upstreams.part", `{{range apps}}map $host $to_{{.}} { default {{.}}; } upstream {{.}} { {{range endpoints .}}server {{.Address}};{{end}} }{{end}}`, h.path("nginx.conf")),
		file("servers.part", `{{range apps}}server { listen LISTEN; server_name {{.}}; location / { proxy_pass http://$to_{{.}}; } }{{end}}`, h.path("nginx.conf")),
	)
	h.await("old", "a")
	h.Set("new", h.machine("b"))
	h.Set("old")
	h.await("new", "b")
	h.write("nginx.conf.tmpl", main+"# edited") // its copy is checked, and includes by relative paths
	routertest.Eventually(t, true, func() bool {
		text, _ := os.ReadFile(h.path("nginx.conf"))
		return strings.HasSuffix(string(text), "edited")
	})
}

func TestNoLabelStopsTheFileOfHAProxy(t *testing.T) {
	h := newOneHost(t, realproxy.HAProxy)
	team := func(name string) func(*regionv1.Machine) {
		text, _ := json.Marshal(map[string]string{"team": name})
		return func(m *regionv1.Machine) { m.Metadata = string(text) }
	}
	h.Set("web", h.machine("a", team("red team")))
	for i, name := range []string{"100%", "%[src]", "${HOME}", "\"'\\#\n", "ü", "a b", "a_X20b", strings.Repeat("é", 2000), ""} {
		h.Set(fmt.Sprint("app", i), routertest.Healthy("iad", "m", "127.0.0.1", team(name)))
	}
	const head = "defaults\n mode http\n timeout connect 1m\n timeout client 1m\n timeout server 1m\nfrontend apps\n bind LISTEN\n"
	h.startProxy("-W", "-db", "-n", "256", "-f", h.write("haproxy.cfg", head), "-p", h.path("pid"))
	h.await("web", "503")
	h.startEdge(template.Spec{To: h.path("haproxy.cfg"), Check: h.program + " -c -f {}", Reload: h.reload("USR2"), From: h.write("tmpl", head+` use_backend %[req.hdr(host)]
{{range $app := apps}}{{range endpoints $app}}
backend team_{{.Meta "team"}}
backend {{$app}}
 http-request set-header X-Team {{or (.Meta "team") "none"}}
 server {{.Name}} {{.Address}} {{with .Meta "weight"}}weight {{.}}{{end}}
{{end}}{{end}}`)})
	h.await("web", "ared_X20team")

	h.Set("heavy", routertest.Healthy("iad", "m", "127.0.0.1", func(m *regionv1.Machine) { m.Metadata = `{"team": "h", "weight": 999}` })) // HAProxy allows 256
	h.Set("web", h.machine("b", team("blue")))
	h.await("web", "bblue")
}

func TestCaddyOutlivesTheReloadThatStartedItAndTheEdge(t *testing.T) {
	h := newOneHost(t, realproxy.Caddy)
	t.Cleanup(func() {
		text, _ := os.ReadFile(h.path("pid"))
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	h.Set("web", h.machine("a"))
	host, port, _ := net.SplitHostPort(h.listen)
	text := fmt.Sprintf("{\n admin %s\n}\n:%s {\n bind %s\n log\n reverse_proxy {{range endpoints `web`}}{{.Address}} {{end}}\n}\n", h.freeAddress(), port, host)
	caddy := fmt.Sprintf("cd %s && XDG_CONFIG_HOME=$PWD XDG_DATA_HOME=$PWD %s", h.dir, h.program)
	e := h.startEdge(template.Spec{
		From: h.write("tmpl", text), To: h.path("Caddyfile"),
		Check: caddy + " validate --config {}", Reload: caddy + " reload || " + caddy + " start --pidfile pid",
	})
	routertest.Eventually(t, nil, e.Ready)
	h.stopEdge()
	for range 20 { // each request is a line of log
		h.await("web", "a")
	}
}

//go:build integration

package routes

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func TestCaddy(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	dead, err := loopback.Free()
	harness.Check(t, err)
	var dropped atomic.Int32
	posts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if string(body) == "drop" {
			dropped.Add(1)
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Got-App", string(body)+r.Header.Get("Firebreak-Unsent"))
	}))
	defer posts.Close()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	shop := startMachine(t, "shop", "", "shop."+plain)
	w.publish(t, abroad, startMachine(t, "far", ""))
	w.publish(t, home, shop,
		startMachine(t, "chat", "", "chat."+plain, "chat."+secure, "own."+plain, "own."+secure, "login."+plain),
		machineAt(t, posts.Listener.Addr().String(), "posts", "", "posts."+plain),
		startMachine(t, "half", "", "half."+plain), machineAt(t, dead, "half", "", "half."+plain),
		startMachine(t, "flaky", "", "flaky."+plain), machineAt(t, hangsUp.Listener.Addr().String(), "flaky", "", "flaky."+plain),
	)
	f := w.startFront(t, realproxy.Caddy, func(cfg *realproxy.Config) {
		cfg.Routes.HTTPS = freePort(t)
		cfg.Routes.Settings = t.TempDir()
		writeFile(t, cfg.Routes.Settings, "login."+plain+".caddy", "basicauth {\n}\n")
		writeFile(t, cfg.Routes.Settings, "half."+plain+".caddy", "uri strip_prefix /a\nrequest_header Host chat."+plain+"\n")
		dir := filepath.Join(cfg.Dir, "caddy")
		harness.Check(t, os.Mkdir(dir, 0o700))
		writeFile(t, dir, "own.site", fmt.Sprintf(ownSites, cfg.Routes.HTTP))
	})
	for _, app := range []string{"shop", "chat", "half"} {
		f.http.await(t, request{host: app + "." + plain}, app)
	}
	harness.Await(t, "a POST arrives", func() error { return oneOf("outcome", f.private.post(privatePosts, "first"), "first") })

	t.Run("OwnSitesKeepTheirNames", func(t *testing.T) {
		f.http.await(t, request{host: "other.test"}, "default")
		f.http.await(t, request{host: "own." + plain}, "own")
		f.https.await(t, request{host: "own." + secure}, "own")
		f.http.await(t, request{host: "mine.test"}, "308")
	})
	t.Run("RetriesObeyTheSettings", func(t *testing.T) {
		f.http.await(t, request{host: "login." + plain}, "401")
		for range 30 {
			harness.Check(t, oneOf("target", f.http.await(t, request{host: "half." + plain, target: "/a/a/b"}, "half").Get("Got-Target"), "/a/b"))
		}
	})
	t.Run("EachOfManyMachinesGetsRequests", func(t *testing.T) {
		idle := map[string]bool{}
		var machines []*regionv1.Machine
		for i := range 40 {
			name := fmt.Sprint("machine", i)
			idle[name] = true
			machines = append(machines, machineAt(t, startServer(t, name, ""), "wide", "", "wide."+plain))
		}
		w.publish(t, home, machines...)
		harness.Await(t, "each machine has answered", func() error {
			for range 100 {
				delete(idle, f.http.send(request{host: "wide." + plain}).outcome)
			}
			return oneOf("idle machines", fmt.Sprint(idle), "map[]")
		})
	})
	t.Run("AGETGoesToAnotherMachineAfterAHangUp", func(t *testing.T) {
		f.http.await(t, request{host: "flaky." + plain}, "flaky")
		for range 30 {
			harness.Check(t, f.http.check(request{host: "flaky." + plain}, "flaky"))
		}
	})
	t.Run("AWebSocketSurvivesDeploysAndARestartOfTheEdge", func(t *testing.T) {
		socket, err := f.http.dial("")
		harness.Check(t, err)
		defer socket.Close()
		harness.Check(t, upgrade(socket, "chat."+plain))
		before := f.caddyFile(t, "firebreak.caddy")

		_, err = w.node(home).Withdraw(t.Context(), &regionv1.WithdrawRequest{Ids: []string{shop.Id}})
		harness.Check(t, err)
		w.publish(t, home, startMachine(t, "new", ""))
		f.http.await(t, request{host: "shop." + plain}, "503")
		f.private.await(t, request{host: "new.firebreak.internal"}, "new")
		f.private.await(t, request{host: "far.firebreak.internal"}, "far")
		f.StopEdge()
		harness.Check(t, f.StartEdge(t.Context())) // so it has rendered the gap
		harness.Check(t, oneOf("the file", f.caddyFile(t, "firebreak.caddy"), before))
		w.publish(t, home, startMachine(t, "shop", "", "shop."+plain))
		f.http.await(t, request{host: "shop." + plain}, "shop")
		harness.Check(t, echo(socket))
	})
	t.Run("APrivatePOSTWaitsForTheEdgeAndIsSentOnce", func(t *testing.T) {
		for _, c := range [][]string{{"body", "body"}, {"drop", "502", "503"}} {
			harness.Check(t, oneOf("outcome", f.postOverRestart(t, c[0]), c[1:]...))
		}
		if n := dropped.Load(); n > 1 {
			t.Errorf("a POST arrived %d times", n)
		}
	})
	t.Run("ManyNewRoutesIgnoreCaseAndKeepAWebSocket", func(t *testing.T) {
		socket, err := f.http.dial("")
		harness.Check(t, err)
		defer socket.Close()
		harness.Check(t, upgrade(socket, "chat."+plain))
		var hosts []string
		for i := range 99 {
			hosts = append(hosts, fmt.Sprint("many", i, ".", plain))
		}
		w.publish(t, home, startMachine(t, "many", "", hosts...))
		f.http.await(t, request{host: "Many1." + plain + "."}, "many")
		f.http.await(t, request{host: "MANY1." + plain}, "many")
		harness.Check(t, echo(socket))
	})
	t.Run("RoutesNeedNoEdge", func(t *testing.T) { // it is last, because it replaces Caddy
		serves := func() {
			t.Helper()
			for range 20 {
				harness.Check(t, f.http.check(request{host: "chat." + plain}, "chat"))
				harness.Check(t, f.https.check(request{host: "chat." + secure}, "chat"))
				harness.Check(t, oneOf("a POST beside a dead machine", f.http.post("half."+plain, "body"), "half"))
			}
			harness.Check(t, f.http.check(request{host: "login." + plain}, "401"))
		}
		harness.Check(t, syscall.Kill(f.EdgePID(), syscall.SIGSTOP))
		serves()
		f.KillEdge()
		serves()
		f.restartCaddy(t)
		serves()
	})
}

// restartCaddy kills Caddy, and runs another with the same files until the test ends.
func (f *front) restartCaddy(t *testing.T) {
	pid := f.ProxyPID()
	harness.Check(t, syscall.Kill(pid, syscall.SIGKILL))
	harness.Await(t, "Caddy has ended", func() error { return oneOf("signal", fmt.Sprint(syscall.Kill(pid, 0)), syscall.ESRCH.Error()) })
	program, err := f.kind.Program()
	harness.Check(t, err)
	dir := filepath.Join(f.Dir, "caddy")
	log, err := os.Create(filepath.Join(dir, "restarted.log"))
	harness.Check(t, err)
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), program, "run", "--config", filepath.Join(dir, "Caddyfile"))
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+dir, "XDG_DATA_HOME="+dir)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	ended := make(chan error, 1)
	harness.Check(t, real.StartChild(cmd, func(err error) { ended <- err }))
	t.Cleanup(func() { <-ended })
	harness.Await(t, "Caddy has started", func() error {
		if text := f.caddyFile(t, "restarted.log"); !strings.Contains(text, "serving initial configuration") {
			return errors.New(text)
		}
		return nil
	})
}

// ownSites begins with a default site, as Debian's Caddyfile does.
const ownSites = `%s {
	header Got-App default
}
http://own.plain.test {
	header Got-App own
}
own.secure.test, mine.test {
	header Got-App own
}
`

func (f *front) caddyFile(t *testing.T, name string) string {
	text, err := os.ReadFile(filepath.Join(f.Dir, "caddy", name))
	harness.Check(t, err)
	return string(text)
}

const privatePosts = "posts.firebreak.internal"

func (l listener) post(host, body string) (outcome string) {
	lines := []string{fmt.Sprint("Content-Length: ", len(body)), "", body}
	return l.send(request{method: "POST", host: host, headers: lines}).outcome
}

// postOverRestart starts the edge only after Caddy has missed it.
func (f *front) postOverRestart(t *testing.T, body string) string {
	f.StopEdge()
	logged := len(f.caddyFile(t, "log"))
	outcome := make(chan string, 1)
	go func() { outcome <- f.private.post(privatePosts, body) }()
	harness.Await(t, "Caddy misses the edge", func() error {
		if !strings.Contains(f.caddyFile(t, "log")[logged:], "dynamic upstreams") {
			return errors.New("its log has no failed lookup")
		}
		return nil
	})
	harness.Check(t, f.StartEdge(t.Context()))
	return <-outcome
}

func TestCaddyAndTraefikNeedNeitherRoutesNorAllListeners(t *testing.T) {
	w := newWorld(t, real.Config{NoCanary: true})
	w.publish(t, home, startMachine(t, "web", "", "shop."+secure))
	for _, kind := range []realproxy.Kind{realproxy.Caddy, realproxy.Traefik} {
		start := func(t *testing.T, change func(*config.Proxy)) *front {
			return w.startFront(t, kind, func(cfg *realproxy.Config) {
				cfg.Name += "-" + filepath.Base(t.Name())
				cfg.Routes.Private = "127.0.0.1" + cfg.Routes.HTTP // realproxy waits for this address
				if filepath.Base(t.Name()) == "plain" {
					cfg.Routes.Private = loopback.Host() + cfg.Routes.HTTP
				}
				cfg.Change = func(e *config.Edge) { change(&e.Proxy) }
			})
		}
		t.Run(string(kind)+"/plain", func(t *testing.T) {
			f := start(t, func(p *config.Proxy) { *p = config.Proxy{Kind: p.Kind, HTTP: p.HTTP, ReuseConnections: true} })
			f.http.await(t, request{host: "shop." + secure}, "web")
		})
		t.Run(string(kind)+"/empty", func(t *testing.T) {
			f := start(t, func(p *config.Proxy) { p.Domains = []string{plain} })
			f.private.await(t, request{host: "web.firebreak.internal"}, "web")
		})
	}
}

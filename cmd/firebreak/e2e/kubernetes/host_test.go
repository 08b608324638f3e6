//go:build idle

package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/judge"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/wan"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// proxyAddress is where nginx listens on the host of an edge.
const proxyAddress = "127.0.0.1:8080"

// host is a host beside the cluster.
type host struct {
	*wan.Host
	name, dir string
	region    string // of its node, or the home of its edge

	client *http.Client                 // connects from this host
	node   regionv1.RegionServiceClient // nil unless it is a region node

	process *exectest.Process // of the role that started last
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

func (w *world) addHost(name string) *host {
	h, err := w.cluster.AddHost()
	w.must(err)
	client := &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	return &host{Host: h, name: name, dir: filepath.Join(w.dir, name), client: client}
}

// startFleet starts a global node and a router on one host.
func (w *world) startFleet() {
	w.global = w.addHost("global-1")
	w.run(w.global, "init", "--fleet", "acme", "--name", w.global.name, "--dir", w.global.dir)
	w.startRole(w.global, "global")
	w.startRole(w.global, "router")
	w.awaitReady(w.global, 7502)
}

// token creates a token with the flags of firebreak token create.
func (w *world) token(flags ...string) string {
	words := strings.Fields(w.run(w.global, append([]string{"token", "create"}, flags...)...))
	return words[len(words)-1]
}

// addRegion starts a region of one host.
func (w *world) addRegion(region string) *host {
	h := w.addHost(region + "-1")
	h.region = region
	w.run(h, "join", w.token("--region", region), "--name", h.name, "--dir", h.dir)
	w.startRole(h, "region")
	w.awaitReady(h, 7402)
	conn, err := rpc.DialSocket(h.path("region.sock"))
	w.must(err)
	w.t.Cleanup(func() { _ = conn.Close() })
	h.node = regionv1.NewRegionServiceClient(conn)
	return h
}

// addMachine starts and publishes a machine on a region's host. Port 0 picks a free one.
func (w *world) addMachine(h *host, app string, port int) judge.Machine {
	listener, err := h.Listen(fmt.Sprint(h.IP, ":", port))
	w.must(err)
	port = listener.Addr().(*net.TCPAddr).Port
	m := judge.ParseMachine(app, fmt.Sprintf("%s/%s/%s-%d", h.region, h.name, app, port))
	server := &http.Server{Handler: http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the client notices a short copy
		m.Identify(answer.Header())
		_, _ = answer.Write(body)
	})}
	go server.Serve(listener)
	w.t.Cleanup(func() { _ = server.Close() })
	_, err = h.node.Publish(w.t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{{
		Id: string(m.ID), App: app, Addresses: []string{h.IP}, Services: []*regionv1.Service{{Name: "http", Port: uint32(port)}},
		State: regionv1.MachineState_MACHINE_STATE_STARTED, Health: regionv1.HealthStatus_HEALTH_STATUS_PASSING,
	}}})
	w.must(err)
	return m
}

// joinEdge returns a host that has joined as an edge. The edge does not run yet.
func (w *world) joinEdge(name, home string) *host {
	h := w.addHost(name)
	h.region = home
	w.run(h, "join", w.token("--role", "edge", "--region", home), "--name", h.name, "--dir", h.dir)
	return h
}

// addEdge starts a host with an edge, and nginx with the shipped template.
func (w *world) addEdge(home string) *host {
	h := w.joinEdge("edge-"+home, home)
	templates, stop, err := proxy.StartBeside(w.t.Context(), h.dir, h.Prefix(), map[proxy.Kind]string{proxy.Nginx: proxyAddress})
	w.must(err)
	w.t.Cleanup(stop)
	text := read(h.path("edge.toml"))
	for _, t := range templates {
		text += fmt.Sprintf("\n[[template]]\nfrom = %q\nto = %q\ncheck = %q\nreload = %q\n", t.From, t.To, t.Check, t.Reload)
	}
	w.write(h.path("edge.toml"), text)
	w.startRole(h, "edge")
	w.awaitReady(h, 7702)
	return h
}

// command returns a command of the host's user.
func (w *world) command(h *host, words ...string) *exec.Cmd {
	cmd := h.Command(slices.Concat(w.wrapper, words)...)
	cmd.Dir = w.dir
	home := h.dir + "-user"
	cmd.Env = append(w.cluster.Env(filepath.Dir(w.binary)), "HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_STATE_HOME="+home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// try runs firebreak on a host.
func (w *world) try(h *host, args ...string) exectest.Result {
	return exectest.Run(w.t, w.command(h, append([]string{w.binary}, args...)...))
}

// run repeats a command of firebreak until it succeeds, and returns its output.
func (w *world) run(h *host, args ...string) (out string) {
	w.t.Helper()
	slowPoll.Until(w.t, h.name+"# firebreak "+args[0], func() error {
		result := w.try(h, args...)
		if result.Code != 0 {
			return errors.New(result.String())
		}
		out = result.Out
		return nil
	})
	return out
}

// roleCommand uses setsid, because Linux divides the processors between sessions, and each container has
// its own. Otherwise all hosts together would get the share of one container.
func (w *world) roleCommand(h *host, role string) *exec.Cmd {
	return w.command(h, "setsid", w.binary, "run", "--role", role, "-c", h.path(role+".toml"))
}

func (w *world) startRole(h *host, role string) *exectest.Process {
	p := &exectest.Process{Log: h.path(role + ".log")}
	w.must(p.Start(w.roleCommand(h, role)))
	h.process = p
	w.t.Cleanup(p.Kill)
	return p
}

// get returns the body of a URL. Any status but 200 is an error.
func (h *host) get(url string) (string, error) {
	resp, err := h.client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return string(body), err
}

func (w *world) awaitReady(h *host, adminPort int) {
	w.t.Helper()
	poll.Until(w.t, h.name+" is ready", func() error {
		_, err := h.get(fmt.Sprint("http://127.0.0.1:", adminPort, "/readyz"))
		return err
	})
}

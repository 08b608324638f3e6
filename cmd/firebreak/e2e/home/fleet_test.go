//go:build integration

package home

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/lab/exectest"
	"github.com/firebreak-dev/firebreak/internal/lab/gobuild"
	"github.com/firebreak-dev/firebreak/internal/lab/need"
	"github.com/firebreak-dev/firebreak/internal/lab/proxy"
	"github.com/firebreak-dev/firebreak/internal/lab/wan"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const roundTrip = 80 * time.Millisecond

// localityOfB is the locality of b's nodes and of its edge.
const localityOfB = "west"

// world is the fleet. Each subtest has a copy with its own t, so what it starts or publishes ends
// with it.
type world struct {
	t           *testing.T
	long        bool
	kinds       []proxy.Kind // of the proxies at the edge of b
	dir         string
	binary      string
	proxyBinary string

	sites   map[string]*wan.Site // by region, and "hq"
	global  *host
	a, b, c []*host

	edge, control *edge
	foreignEdges  []*edge
	fronts        []front    // the proxies whose home is b
	web, api      []*machine // those in b
}

// host is a host with one role.
type host struct {
	*wan.Host
	name, region, dir string

	client  *http.Client // connects from this host
	process *exectest.Process
	node    regionv1.RegionServiceClient // nil unless it is a region node
}

func (h *host) path(name string) string { return filepath.Join(h.dir, name) }

func newWorld(t *testing.T, long bool, kinds ...proxy.Kind) *world {
	needTools(t)
	w := &world{t: t, long: long, kinds: kinds, sites: map[string]*wan.Site{}}
	var err error
	w.binary, err = gobuild.Program(t.Context(), "cmd/firebreak")
	w.must(err)
	w.proxyBinary, err = gobuild.Program(t.Context(), "deploy/examples/proxy")
	w.must(err)
	w.dir, err = os.MkdirTemp("", "home") // t.TempDir is too long for a unix socket
	w.must(err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the logs of all hosts are in", w.dir)
		} else {
			w.must(os.RemoveAll(w.dir))
		}
	})
	network, err := wan.Open(4, roundTrip)
	w.must(err)
	t.Cleanup(network.Close)
	for i, name := range []string{"hq", "a", "b", "c"} {
		w.sites[name] = network.Sites[i]
	}

	w.global = w.addHost("hq", "global-1")
	w.run(w.global, "init", "--fleet", "acme", "--name", w.global.name, "--dir", w.global.dir)
	w.startRole(w.global, "global")
	w.startRole(w.global, "router")
	w.awaitReady(w.global, 7502)
	w.a = w.addRegion("a", "east", 3)
	w.b = w.addRegion("b", localityOfB, 3)
	w.c = w.addRegion("c", "north", 1)
	for _, h := range slices.Concat(w.a, w.b, w.c) {
		w.awaitReady(h, 7402)
	}
	w.web = w.addMachines(w.b, "web", 2)
	w.api = w.addMachines(w.b, "api", 2)
	w.addMachines(w.a, "web", 2)
	w.addMachines(w.c, "web", 2)
	w.addEdges()
	return w
}

func needTools(t *testing.T) {
	need.Root(t, "make network namespaces")
	need.Program(t, "ip")
	need.Program(t, "nsenter")
	if _, err := os.Stat(wan.Device); err != nil {
		need.Missing(t, "the device %s", wan.Device)
	}
	for _, kind := range allKinds {
		if _, err := kind.Program(); err != nil {
			need.Missing(t, "%v", err)
		}
	}
}

// subtest runs a subtest with its own copy of the world.
func (w *world) subtest(name string, test func(*world)) {
	w.t.Run(name, func(t *testing.T) {
		own := *w
		own.t = t
		test(&own)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// eventually calls holds until it returns nil. After a long time it returns the last error.
func (w *world) eventually(holds func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for {
		if err := holds(); err == nil || backoff.Wait(ctx, 40*time.Millisecond) != nil {
			return err
		}
	}
}

func (w *world) until(what string, holds func() error) {
	w.t.Helper()
	if err := w.eventually(holds); err != nil {
		w.t.Fatalf("waiting until %s: %v", what, err)
	}
}

// awaitText waits until the result of read matches a pattern.
func (w *world) awaitText(pattern string, read func() string) {
	w.t.Helper()
	want := regexp.MustCompile(pattern)
	w.until("the text matches "+pattern, func() error {
		if text := read(); !want.MatchString(text) {
			return fmt.Errorf("it is %.1000q", text)
		}
		return nil
	})
}

// read returns the text of a file. A missing file is empty.
func read(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

func (w *world) write(path, text string) string {
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *world) addHost(site, name string) *host {
	h, err := w.sites[site].AddHost()
	w.must(err)
	client := &http.Client{Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	return &host{Host: h, name: name, region: site, dir: filepath.Join(w.dir, name), client: client}
}

func (w *world) addRegion(region, locality string, size int) (hosts []*host) {
	token := w.token("--region", region)
	for i := range size {
		h := w.addHost(region, fmt.Sprint(region, "-", i+1))
		w.join(h, token, "--locality", locality)
		w.startRole(h, "region")
		hosts = append(hosts, h)
		conn, err := rpc.DialSocket(h.path("region.sock"))
		w.must(err)
		w.t.Cleanup(func() { _ = conn.Close() })
		h.node = regionv1.NewRegionServiceClient(conn)
	}
	return hosts
}

func (w *world) token(flags ...string) string {
	words := strings.Fields(w.run(w.global, append([]string{"token", "create"}, flags...)...))
	return words[len(words)-1]
}

func (w *world) join(h *host, token string, flags ...string) {
	w.run(h, append([]string{"join", token, "--name", h.name, "--dir", h.dir}, flags...)...)
}

// try runs firebreak on a host.
func (w *world) try(h *host, args ...string) exectest.Result {
	cmd := h.Command(append([]string{w.binary}, args...)...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + h.dir + "-user", "XDG_STATE_HOME=" + h.dir + "-user"}
	return exectest.Run(w.t, cmd)
}

// run repeats a command until it succeeds, because it can time out on a busy machine.
func (w *world) run(h *host, args ...string) (out string) {
	w.t.Helper()
	w.until("firebreak "+args[0]+" succeeds on "+h.name, func() error {
		result := w.try(h, args...)
		if result.Code != 0 {
			return errors.New(result.String())
		}
		out = result.Out
		return nil
	})
	return out
}

func (w *world) start(h *host, log string, words ...string) *exectest.Process {
	p := &exectest.Process{Log: h.path(log + ".log")}
	w.must(p.Start(h.Command(words...)))
	w.t.Cleanup(p.Kill)
	return p
}

func (w *world) roleCommand(h *host, role string) []string {
	return []string{w.binary, "run", "--role", role, "-c", h.path(role + ".toml")}
}

func (w *world) startRole(h *host, role string) {
	h.process = w.start(h, role, w.roleCommand(h, role)...)
}

// admin asks an admin port of the host.
func (h *host) admin(port int, path string) (string, error) {
	resp, err := h.client.Get(fmt.Sprint("http://127.0.0.1:", port, path))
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
	w.until(h.name+" is ready", func() error {
		_, err := h.admin(adminPort, "/readyz")
		return err
	})
}

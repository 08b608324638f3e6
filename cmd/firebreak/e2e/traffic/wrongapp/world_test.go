//go:build integration

package wrongapp

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
	"github.com/firebreak-dev/firebreak/router/catalog"

	// The program is made of these, so go test runs the tests again when they change.
	_ "github.com/firebreak-dev/firebreak/cmd/firebreak/internal/run"
)

// world is a fleet of real processes with one region, and a catalog whose home that is.
type world struct {
	*real.Fleet
	t       *testing.T
	binary  string
	router  devfleet.Node
	workers []*publisher // the first two are gateways
	*witness

	markers int
}

// publisher is a worker: a node, and a daemon that reads service files.
type publisher struct {
	w      *world
	node   devfleet.Node
	dir    string
	binary string // of the daemon
	daemon exectest.Process
}

// newWorld starts a global node and a router. The workers do not run yet.
func newWorld(t *testing.T, workers int) *world {
	t.Parallel()
	binary := harness.Build(t, "cmd/firebreak")
	spec := devfleet.Spec{Regions: []fleet.Region{home}, Workers: workers, Globals: 1, Routers: 1}
	f, err := real.Open(real.Config{Spec: spec, Processes: true, Bare: true, Binary: binary})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, f.Close()) })
	w := &world{Fleet: f, t: t, binary: binary, router: f.Plan().Of(devfleet.Router)[0]}
	global := f.Plan().Of(devfleet.Global)[0]
	harness.Check(t, f.Start(t.Context(), global, w.router))
	harness.Check(t, f.AddRegions(t.Context(), global))
	for _, n := range f.Plan().In(home) {
		p := &publisher{w: w, node: n, dir: t.TempDir(), binary: binary}
		p.daemon.Log = p.path("daemon.log")
		harness.Check(t, os.Mkdir(p.path("services"), 0o755))
		t.Cleanup(func() {
			if p.daemon.Kill(); t.Failed() {
				t.Logf("the daemon of %v:%s", n, p.daemon.Tail())
			}
		})
		w.workers = append(w.workers, p)
	}
	w.witness = w.newWitness()
	return w
}

func (w *world) newWitness() *witness {
	ca := filepath.Join(w.Dir(), "ca")
	cfg := catalog.Config{Routers: []string{w.router.GRPC}, Home: home, Cert: ca + "/client/cert.pem", Key: ca + "/client/key.pem", CA: ca + "/ca.pem"}
	return newWitness(w.t, cfg, "web", "api", "billing", "payroll", "marker")
}

// run starts a program of an app on an IP address of its own, as a pod has.
func (w *world) run(app, name string) *program { return listen(w.t, app, name, freeSockets(w.t, 1)[0]) }

// replace ends a program, and starts one of another app on its socket.
func (w *world) replace(old *program, app string) *program {
	old.stop()
	return listen(w.t, app, app, old.socket)
}

// catchUp returns once the catalog has a machine that a worker publishes now. So the witness has
// seen what that worker's node said before.
func (w *world) catchUp(p *publisher) route {
	w.t.Helper()
	w.markers++
	r := p.list(w.run("marker", fmt.Sprint("marker", w.markers)))
	w.keeps(r)
	w.release(r)
	return r
}

// awaitNodes waits until the nodes of all these workers have a route, or until none has. The catalog
// shows only what one node knows.
func (w *world) awaitNodes(r route, has bool, workers ...*publisher) {
	w.t.Helper()
	for _, p := range workers {
		n := &node{RegionServiceClient: w.Region(p.node)}
		until(w.t, fmt.Sprintf("%v agrees on %v", p.node, r), func() error {
			routes, err := n.routes(w.t.Context())
			if err == nil && routes[r] != has {
				return fmt.Errorf("it has %v", routes)
			}
			return err
		})
	}
}

func (w *world) restart(nodes ...devfleet.Node) {
	harness.Check(w.t, w.Stop(w.t.Context(), nodes...))
	harness.Check(w.t, w.Start(w.t.Context(), nodes...))
}

func start(workers ...*publisher) {
	for _, p := range workers {
		p.startNode()
		p.startDaemon()
	}
}

func (p *publisher) path(name string) string { return filepath.Join(p.dir, name) }

func (p *publisher) write(name, text string, mode os.FileMode) string {
	harness.Check(p.w.t, os.WriteFile(p.path("new"), []byte(text), mode))
	harness.Check(p.w.t, os.Rename(p.path("new"), p.path(name)))
	return p.path(name)
}

// list writes the service file of a program.
func (p *publisher) list(m *program) route {
	text := fmt.Sprintf("app = %q\naddress = %q\nport = %d\ncheck = 'http:/healthz'\n", m.app, m.socket.Addr(), m.socket.Port())
	p.write("services/"+m.name+".toml", text, 0o644)
	return p.routeTo(m)
}

func (p *publisher) unlist(m *program) {
	harness.Check(p.w.t, os.Remove(p.path("services/"+m.name+".toml")))
}

func (p *publisher) routeTo(m *program) route {
	return route{m.app, fmt.Sprintf("%s.%s.%s", m.name, p.node.Name, home), m.socket}
}

func (p *publisher) startNode() { harness.Check(p.w.t, p.w.Start(p.w.t.Context(), p.node)) }
func (p *publisher) stopNode()  { harness.Check(p.w.t, p.w.Stop(p.w.t.Context(), p.node)) }

func (p *publisher) startDaemon() {
	text := fmt.Sprintf("socket = %q\naddress = '127.0.0.1'\nadmin = %q\n[files]\ndir = %q\n",
		p.w.Socket(p.node), fleettest.Nowhere(p.w.t), p.path("services"))
	harness.Check(p.w.t, p.daemon.Start(exec.Command(p.binary, "run", "--role", "worker", "-c", p.write("worker.toml", text, 0o644))))
}

func (p *publisher) stopDaemon() {
	harness.Check(p.w.t, p.daemon.Signal(syscall.SIGTERM))
	p.daemon.Wait(harness.Patience)
}

func (p *publisher) stop() {
	p.stopDaemon()
	p.stopNode()
}

func (p *publisher) losePower() {
	harness.Check(p.w.t, p.w.Kill(p.w.t.Context(), p.node))
	p.daemon.Kill()
}

// nextBoot gives the node's later starts another boot id, in a mount namespace of their own.
func (p *publisher) nextBoot() {
	need.Root(p.w.t, "make a mount namespace")
	need.Program(p.w.t, "unshare")
	id := p.write("boot_id", "0123abcd-0000-4000-8000-000000000000\n", 0o644)
	const script = "#!/bin/sh\nexec unshare --mount sh -c 'mount --bind %q /proc/sys/kernel/random/boot_id && exec \"$@\"' sh %q \"$@\"\n"
	p.w.Install(p.write("firebreak", fmt.Sprintf(script, id, p.w.binary), 0o755), p.node)
}

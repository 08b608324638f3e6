//go:build integration

package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/exectest"
	"github.com/firebreak-dev/firebreak/internal/testkit/external/hosttest"
	"github.com/firebreak-dev/firebreak/internal/testkit/testapp"
)

// workersPerRegion is the least that the guide to two regions recommends.
const workersPerRegion = 3

var poll = exectest.Poll{Within: 2 * time.Minute, Every: 100 * time.Millisecond}

// world is a fleet that was set up as the manual says. Its methods fail the test if they cannot do
// their work.
type world struct {
	t       *testing.T
	manual  manual
	first   *hosttest.Host // ran init, and has the operator's certificate
	second  *hosttest.Host // has another global node and router; may be nil
	regions []*region
	public  bool // each new image claims the route APP.example.com

	log    *judge.Log // the results of the running call of judge
	routes int        // how many routes that call has
}

// region has hosts that run containers, and one host with an edge and nginx.
type region struct {
	name    fleet.Region
	edge    *hosttest.Host
	kind    string // the proxy that serves routes there; empty before setUpWithRoutes
	workers []worker
}

// proxy returns the address of the region's nginx.
func (r *region) proxy() string { return r.edge.IP + ":8080" }

// workerHosts returns the hosts of the region's workers.
func (r *region) workerHosts() (hosts []*hosttest.Host) {
	for _, h := range r.workers {
		hosts = append(hosts, h.Host)
	}
	return hosts
}

// worker is a host that has joined with --docker.
type worker struct {
	*hosttest.Host
	region *region
}

// newWorld returns a healthy fleet without any container.
func newWorld(t *testing.T, regions ...fleet.Region) *world {
	w := bootWorld(t, regions...)
	w.install(w.hosts()...)
	w.setUp()
	return w
}

// bootWorld returns running hosts without the package.
func bootWorld(t *testing.T, regions ...fleet.Region) *world {
	w := &world{t: t, manual: readManual(t), first: hosttest.New(t, "global-1")}
	for _, name := range regions {
		r := &region{name: name, edge: hosttest.New(t, fmt.Sprint("edge-", name))}
		for i := range workersPerRegion {
			h := hosttest.New(t, fmt.Sprint(name, "-", i+1))
			r.workers = append(r.workers, worker{h, r})
		}
		w.regions = append(w.regions, r)
	}
	w.boot(w.hosts()...)
	return w
}

func (w *world) hosts() []*hosttest.Host {
	hosts := []*hosttest.Host{w.first}
	if w.second != nil {
		hosts = append(hosts, w.second)
	}
	for _, r := range w.regions {
		hosts = append(hosts, r.edge)
		hosts = append(hosts, r.workerHosts()...)
	}
	return hosts
}

// setUp starts the fleet, and lets all other hosts join.
func (w *world) setUp() {
	w.paste(w.first, w.manual.init)
	if w.second != nil {
		for _, role := range []string{"global", "router"} {
			run(w.t, w.second, w.paste(w.first, "firebreak token create --role "+role))
		}
	}
	for _, r := range w.regions {
		w.joinWorkers(r)
		w.joinEdge(r)
	}
	w.awaitHealthy()
}

// paste runs commands of the manual on a host. Each pair of fill is a placeholder and its value.
func (w *world) paste(h *hosttest.Host, commands string, fill ...string) string {
	w.t.Helper()
	const ssh = "ssh() { shift; bash -c \"$*\"; }\n" // the shell already runs on the host that ssh names
	commands = strings.NewReplacer(fill...).Replace(commands)
	begun := time.Now()
	out := run(w.t, h, ssh+commands)
	w.t.Logf("%5.1f s  %s# %.100s", time.Since(begun).Seconds(), h.Name, commands)
	return out
}

// boot boots hosts side by side.
func (w *world) boot(hosts ...*hosttest.Host) {
	var g errgroup.Group
	g.SetLimit(3) // on a small machine, more could reach systemd's timeouts
	for _, h := range hosts {
		g.Go(func() error { return h.Boot(w.t.Context()) })
	}
	must(w.t, g.Wait())
}

// buildMachine builds into the run's temporary directory, which hosttest.Main removes.
var buildMachine = sync.OnceValues(func() (string, error) { return testapp.Build(context.Background(), os.TempDir()) })

// install installs the package on hosts, and gives them the test machine's program.
func (w *world) install(hosts ...*hosttest.Host) {
	debs, _ := filepath.Glob(repository + "dist/*_" + runtime.GOARCH + ".deb")
	if len(debs) != 1 {
		w.t.Fatalf("want one deb from make package, found %q", debs)
	}
	w.installDeb(debs[0], hosts...)
}

func (w *world) installDeb(deb string, hosts ...*hosttest.Host) {
	program, err := buildMachine()
	must(w.t, err)
	for _, h := range hosts {
		w.upload(h, program, "image/machine")
		run(w.t, h, "rm -rf dist")
		w.upload(h, deb, "dist/"+filepath.Base(deb))
		w.paste(h, w.manual.install)
	}
}

func (w *world) upload(h *hosttest.Host, from, to string) {
	data, err := os.ReadFile(from)
	must(w.t, err)
	must(w.t, h.Write(w.t.Context(), to, data))
}

func (w *world) joinWorkers(r *region) {
	token := find(w.t, w.paste(w.first, w.manual.token, "iad", string(r.name)), `(fb1_\S+)`)
	for _, h := range r.workers {
		w.paste(h.Host, w.manual.join, "fb1_…", token)
	}
}

func (w *world) joinEdge(r *region) {
	run(w.t, r.edge, w.paste(w.first, w.manual.edgeToken, "iad", string(r.name)))
	run(w.t, r.edge, "systemctl enable --now nginx")
	// The tests invent apps as they go, so the edge serves all, by its own copy of the example.
	const shipped, own = "/usr/share/firebreak/nginx.conf.tmpl", "/etc/firebreak/nginx.conf.tmpl"
	run(w.t, r.edge, "grep -v RefuseAllApps "+shipped+" >"+own+` && sed -i -e '1a apps = ["*"]' -e '/^apps/d' /etc/firebreak/edge.toml`)
	run(w.t, r.edge, "cat >>/etc/firebreak/edge.toml <<'END'\n"+strings.Replace(w.manual.edgeTemplate, shipped, own, 1)+"\nEND")
	w.paste(r.edge, w.manual.edgeAsRoot)
}

func (w *world) awaitHealthy() { w.await(w.first, "firebreak status") }

// await runs a command on a host until it succeeds, and prints each of the words.
func (w *world) await(h *hosttest.Host, command string, words ...string) {
	w.t.Helper()
	exectest.Poll{Within: poll.Within, Every: time.Second}.Until(w.t, h.Name+"# "+command, func() error {
		out, err := h.Run(w.t.Context(), command)
		for _, word := range words {
			if err == nil && !strings.Contains(out, word) {
				err = fmt.Errorf("no %q in:\n%s", word, out)
			}
		}
		return err
	})
}

// run runs a script that must succeed on a host, and returns its output.
func run(t *testing.T, h *hosttest.Host, script string) string {
	t.Helper()
	out, err := h.Run(t.Context(), script)
	must(t, err)
	return out
}

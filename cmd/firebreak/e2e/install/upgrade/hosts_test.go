//go:build alone

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/realproxy"
	"github.com/firebreak-dev/firebreak/internal/dev/verify/judge"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/need"
)

// The order differs between the regions and between the hosts, so that each role meets both releases
// of its peers. No file is edited.
func TestAFleetOfThePreviousReleaseIsUpgradedHostByHostAndNoRequestFails(t *testing.T) {
	f := install(t)
	iad, ams := f.regions[0], f.regions[1]
	token := f.Operator.Token(t, "--region", "iad")
	stop := judge.Start(f.requests.Record, f.routes...)
	defer stop()

	f.upgrade(iad.edge, "edge")
	f.upgrade(ams.workers[0], "worker", "region")
	f.upgrade(f.globals[0], "global", "router")
	f.upgrade(iad.workers[0], "region")
	f.deploy()
	f.upgrade(iad.workers[0], "worker")
	f.upgrade(ams.workers[1], "worker")
	f.upgrade(iad.workers[1], "region", "worker")
	f.upgrade(f.globals[1], "router", "global")
	f.deploy()
	f.upgrade(ams.workers[1], "region")
	f.upgrade(ams.edge, "edge")

	// A host joins with the earlier token, and takes part in the next deploy.
	f.Program = f.this
	iad.workers = append(iad.workers, f.addWorker("iad-3", token))
	f.deploy()
	stop()

	results := f.requests.Results()
	t.Log(results.Count())
	if err := results.Check(); err != nil {
		t.Errorf("%v; the first: %v", results.Count(), err)
	}
	if r := f.Operator.Run(t, "status"); strings.Contains(r.Out, "VERSION") {
		t.Errorf("the processes still differ in their versions:\n%s", r.Out)
	}
}

// installed is a fleet that the previous release has set up with init, token create and join.
type installed struct {
	*harness.Fleet
	t        *testing.T
	this     string          // the program of this tree
	globals  []*harness.Host // each has a global node and a router
	regions  []*region
	hosts    []*harness.Host
	routes   []judge.Route // each app through each proxy
	requests judge.Log
	machines []machine // of the last deploy
	started  int       // machines so far
}

// region runs the app web, and an app with its own name, which runs nowhere else.
type region struct {
	name      fleet.Region
	workers   []*harness.Host
	edge      *harness.Host
	nginxFile string // which the edge writes
}

// machine is a server that a service file publishes.
type machine struct {
	harness.Machine
	host *harness.Host
	name string
}

func (m machine) file() string { return "services/" + m.name + ".toml" }

func install(t *testing.T) *installed {
	need.Root(t, "give each edge its own /usr/share")
	need.Program(t, "nginx")
	previous, this := releases(t)
	f := &installed{Fleet: harness.New(t), t: t, this: this.firebreak}
	f.Program = previous.firebreak
	f.globals = []*harness.Host{f.addHost("global-1"), f.addHost("global-2")}
	f.globals[0].Init(t)
	for _, role := range []string{"global", "router"} {
		f.globals[1].Join(t, f.Operator.Token(t, "--role", role))
	}
	f.regions = []*region{{name: "iad"}, {name: "ams"}}
	for _, r := range f.regions {
		token := f.Operator.Token(t, "--region", string(r.name))
		for i := range 2 {
			r.workers = append(r.workers, f.addWorker(fmt.Sprint(r.name, "-", i+1), token))
		}
	}
	for _, r := range f.regions {
		f.addEdge(r)
	}
	f.awaitHealthy()
	f.startMachines()
	for _, route := range f.routes {
		harness.Await(t, fmt.Sprintf("%s serves %s", route.Proxy, route.App), func() error { return route.Try(t.Context()).Check() })
	}
	for _, r := range f.regions { // or the first requests may reach a worker that lacks a route
		text, err := os.ReadFile(filepath.Join(filepath.Dir(r.nginxFile), "pid"))
		harness.Check(t, err)
		master, err := strconv.Atoi(strings.TrimSpace(string(text)))
		harness.Check(t, err)
		harness.AwaitOldWorkers(t, master)
	}
	return f
}

func (f *installed) addHost(name string) *harness.Host {
	h := f.AddHost(name)
	f.hosts = append(f.hosts, h)
	return h
}

func (f *installed) addWorker(name, token string) *harness.Host {
	h := f.addHost(name)
	h.Join(f.t, token, "--files")
	return h
}

// shippedTemplate is where the package of the previous release puts the template. This release
// renders its own text for that path.
const shippedTemplate = "/usr/share/firebreak/nginx-routes.conf.tmpl"

// addEdge writes what join --proxy nginx would, which needs systemd.
func (f *installed) addEdge(r *region) {
	t := f.t
	h := f.addHost("edge-" + string(r.name))
	h.Prepare(t, f.Operator.Token(t, "--role", "edge", "--region", string(r.name)))
	proxy := config.Proxy{Kind: string(realproxy.Nginx), HTTP: h.IP + ":8080"}
	text := strings.Replace(h.Read("edge.toml"), `apps = ["*"]`, "", 1)
	h.Write(t, "edge.toml", text+fmt.Sprintf("\n[proxy]\nkind = %q\nhttp = %q\n", proxy.Kind, proxy.HTTP))

	h.Write(t, shippedTemplate, h.Run(t, "template", "--example", "nginx-routes").Out)
	h.Wrapper = []string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /usr/share && exec "$@"`, h.Path("usr/share")}
	templates, stop, err := realproxy.StartRoutesBeside(t.Context(), filepath.Join(f.Dir, h.Name+"-proxy"), sameNetwork{h}, proxy)
	harness.Check(t, err)
	t.Cleanup(stop)
	templates[0].From = shippedTemplate
	h.AddTemplates(t, templates...)
	t.Cleanup(h.KillAll) // before nginx stops
	h.Start(t, "edge")
	r.edge = h
	r.nginxFile = templates[0].To

	for _, app := range []fleet.App{"web", "iad", "ams"} {
		f.routes = append(f.routes, judge.Route{
			Proxy: h.Name, Region: r.name, App: app, Send: judge.HTTP(proxy.HTTP, judge.Mixed...), Every: 100 * time.Millisecond,
		})
	}
}

// sameNetwork is the network of this process, as a realproxy.Namespace.
type sameNetwork struct{ *harness.Host }

func (sameNetwork) Prefix() []string { return nil }

// upgrade installs the new program on a host, and restarts roles as the guide does.
func (f *installed) upgrade(h *harness.Host, roles ...string) {
	h.Program = f.this
	// The package leaves the templates that an edge may be reading, and lists them as unedited.
	kept, err := os.ReadFile("../../../../../deploy/package/kept-templates.sha256")
	harness.Check(f.t, err)
	h.Write(f.t, "usr/share/firebreak/templates.sha256", string(kept))
	for _, role := range roles {
		f.t.Logf("upgrade %s on %s", role, h.Name)
		h.Run(f.t, "config", "check", "--role", role, h.Path(role+".toml"))
		h.Start(f.t, role)
		h.AwaitReady(f.t, role)
		f.awaitHealthy()
		f.awaitTraffic()
	}
}

// awaitHealthy waits until all processes answer, and status shows no alarm.
func (f *installed) awaitHealthy() {
	f.AwaitSeen(f.t, f.hosts...)
	f.Operator.Observe(f.t, "", "status")
}

// awaitTraffic waits until the fleet has got further requests in its present state.
func (f *installed) awaitTraffic() {
	want := len(f.requests.Results()) + 10*len(f.routes)
	harness.Await(f.t, "more requests have ended", func() error {
		if got := len(f.requests.Results()); got < want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}

// deploy replaces all machines. Then another app takes the ports of the old ones.
func (f *installed) deploy() {
	old := f.machines
	f.startMachines()
	for _, m := range old {
		m.host.Write(f.t, m.file(), "state = 'stopping'\n"+m.host.Read(m.file()))
	}
	for _, m := range old {
		f.wait("--gone", m)
		for _, r := range f.regions {
			harness.Await(f.t, fmt.Sprintf("nginx in %s has dropped %s", r.name, m.name), func() error { return r.hasDropped(m) })
		}
	}
	f.awaitTraffic() // so that earlier requests have reached their machines
	for _, m := range old {
		harness.Check(f.t, errors.Join(m.Shutdown(f.t.Context()), os.Remove(m.host.Path(m.file()))))
		m.host.Serve(f.t, judge.Machine{App: "other"}, m.Port)
	}
	f.awaitTraffic()
}

// startMachines starts a machine of each of a region's apps on each of its workers.
func (f *installed) startMachines() {
	f.machines = nil
	for _, r := range f.regions {
		for _, h := range r.workers {
			f.machines = append(f.machines, f.startMachine(r, h, "web"), f.startMachine(r, h, fleet.App(r.name)))
		}
	}
	for _, m := range f.machines {
		f.wait("--served", m)
	}
}

func (f *installed) startMachine(r *region, h *harness.Host, app fleet.App) machine {
	f.started++
	m := machine{host: h, name: fmt.Sprint(app, "-", f.started)}
	m.Machine = h.Serve(f.t, judge.Machine{App: app, Region: r.name, Worker: fleet.Worker(h.Name), ID: fleet.MachineID(m.name)}, 0)
	h.Write(f.t, m.file(), fmt.Sprintf("app = %q\nport = %d\nroute = ['%s.example.com']\n", app, m.Port, app))
	return m
}

// wait runs firebreak wait on a machine's host. It asks only the edges of that region.
func (f *installed) wait(goal string, m machine) {
	m.host.Run(f.t, "wait", goal, m.name, "--socket", m.host.Socket(), "--timeout", harness.Patience.String())
}

// hasDropped returns nil if the region's nginx has loaded a file without a machine.
func (r *region) hasDropped(m machine) error {
	text, err := os.ReadFile(r.nginxFile)
	if address := fmt.Sprintf(" %s:%d", m.host.IP, m.Port); err == nil && strings.Contains(string(text), address) {
		return errors.New("its file has" + address)
	}
	written, statErr := os.Stat(r.nginxFile)
	reloaded, reloadErr := os.Stat(filepath.Join(filepath.Dir(r.nginxFile), "reloads")) // see package realproxy
	if err := errors.Join(err, statErr, reloadErr); err != nil {
		return err
	}
	if reloaded.ModTime().Before(written.ModTime()) {
		return errors.New("it has not reloaded its file")
	}
	return nil
}

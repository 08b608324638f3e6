// Package routertest is a router for the tests of catalogs and edges. It speaks the real
// protocol over TLS, and says what the test tells it: also what no real region would send.
// Its fleet has the regions iad, in locality near, and ams, in locality far.
package routertest

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

var regions = []string{"ams", "iad"}

// Machine is a machine in a region.
type Machine struct {
	Region string
	*regionv1.Machine
}

// Healthy returns a machine that serves http on port 80. Each change is applied to it.
func Healthy(region, id, address string, changes ...func(*regionv1.Machine)) Machine {
	m := &regionv1.Machine{
		Worker: region + "-1", Id: id, State: regionv1.MachineState_MACHINE_STATE_STARTED, Current: true, Routable: true,
		Addresses: []string{address}, Services: []*regionv1.Service{{Name: "http", Port: 80}},
	}
	for _, change := range changes {
		change(m)
	}
	return Machine{region, m}
}

// Suspect makes a machine suspect.
func Suspect(m *regionv1.Machine) { m.Suspect = true }

// Failing makes the checks of a machine fail.
func Failing(m *regionv1.Machine) {
	m.Routable, m.Health = false, regionv1.HealthStatus_HEALTH_STATUS_FAILING
}

// Starting makes a machine one that gets no traffic yet.
func Starting(m *regionv1.Machine) {
	m.Routable, m.State = false, regionv1.MachineState_MACHINE_STATE_STARTING
}

// Serving returns a change that replaces the services of a machine.
func Serving(services ...*regionv1.Service) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) { m.Services = services }
}

// Weighing returns a change that gives a machine a weight and tags.
func Weighing(weight int, tags ...string) func(*regionv1.Machine) {
	return func(m *regionv1.Machine) {
		metadata, err := trait.Set(m.Metadata, trait.Traits{Weight: &weight, Tags: tags})
		if err != nil {
			panic(err)
		}
		m.Metadata = metadata
	}
}

// Router is the router. Safe for concurrent use.
type Router struct {
	routerv1.UnimplementedRouterServiceServer

	// Set by Start, then constant.
	Addr     string
	Client   *identity.Source // a certificate with the role client
	Stop     func()
	t        testing.TB
	scripted chan *Stream // nil unless the test plays the router

	goodbyes      atomic.Int32
	confirmations atomic.Int32

	mu      sync.Mutex
	fleet   state
	changed chan struct{} // closed at the next change of fleet
	report  *routerv1.EdgeReport
	hello   *routerv1.WatchHello
	check   *routerv1.CheckState
	answers []*routerv1.TrialAnswer
}

// state is what the router says. Its maps are replaced, never modified.
type state struct {
	apps   map[string]*[]Machine
	silent string                    // a region that is not covered; empty for none
	muted  string                    // an app of which nothing is said; empty for none
	trials []*routerv1.WatchResponse // all questions so far
}

// Start runs a router until the test ends or Stop is called.
func Start(t testing.TB) *Router {
	t.Helper()
	return start(t, nil)
}

func start(t testing.TB, scripted chan *Stream) *Router {
	t.Helper()
	ca, err := identity.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	lis, err := net.Listen("tcp", loopback.Host()+":0")
	if err != nil {
		t.Fatal(err)
	}
	r := &Router{Addr: lis.Addr().String(), Client: issue(t, ca, identity.Client), t: t, scripted: scripted, fleet: state{apps: map[string]*[]Machine{}}, changed: make(chan struct{})}
	srv := rpc.NewServer(rpc.ServerConfig{Identity: issue(t, ca, identity.Router)})
	routerv1.RegisterRouterServiceServer(srv.Server, r)
	r.Stop = Run(t, func(ctx context.Context) error {
		defer context.AfterFunc(ctx, srv.Server.Stop)()
		_ = srv.Server.Serve(lis) // it only ends by Stop
		return nil
	})
	return r
}

func issue(t testing.TB, ca *identity.Authority, role identity.Role) *identity.Source {
	t.Helper()
	dir := t.TempDir()
	files := identity.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
	cert, key, err := ca.Issue(identity.ID{Fleet: "test", Role: role, Name: role.String()}, nil, 365*24*time.Hour)
	if err = errors.Join(err, os.WriteFile(files.Cert, cert, 0o600), os.WriteFile(files.Key, key, 0o600), os.WriteFile(files.CA, ca.CertPEM(), 0o600)); err != nil {
		t.Fatal(err)
	}
	source, err := identity.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return source
}

// Catalog runs a catalog that follows the router until the test ends or stop is called.
func (r *Router) Catalog(cfg catalog.Config) (_ *catalog.Client, stop func()) {
	r.t.Helper()
	if cfg.OnHang == nil {
		cfg.OnHang = func() {} // the default would end the test's process
	}
	cfg.Routers, cfg.TLS = []string{r.Addr}, r.Client.Client(identity.HasRole("test", identity.Router))
	c, err := catalog.New(cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	return c, Run(r.t, c.Run)
}

// Goodbyes returns how many clients have said goodbye.
func (r *Router) Goodbyes() int { return int(r.goodbyes.Load()) }

// Set replaces the machines of an app.
func (r *Router) Set(app string, machines ...Machine) {
	r.change(func(s *state) {
		s.apps = maps.Clone(s.apps)
		s.apps[app] = &machines
	})
}

// Sync waits until Lookup shows the messages of earlier calls. The router must have one client.
func (r *Router) Sync() {
	r.t.Helper()
	want := r.confirmations.Load() + 1
	r.change(func(s *state) { s.trials = append(slices.Clip(s.trials), &routerv1.WatchResponse{Confirm: true}) })
	Eventually(r.t, true, func() bool { return r.confirmations.Load() >= want })
}

// Silence makes one region silent; "" ends that. Its machines stay, as stale ones.
func (r *Router) Silence(region string) { r.change(func(s *state) { s.silent = region }) }

// Mute makes the router say nothing of one app; "" ends that.
func (r *Router) Mute(app string) { r.change(func(s *state) { s.muted = app }) }

// Report returns the last report of a client, or nil.
func (r *Router) Report() *routerv1.EdgeReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.report
}

func (r *Router) change(do func(*state)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do(&r.fleet)
	close(r.changed)
	r.changed = make(chan struct{})
}

// Run calls a function in the background until the test ends or stop is called.
func Run(t testing.TB, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

// Eventually waits until get returns want.
func Eventually[T comparable](t testing.TB, want T, get func() T) {
	t.Helper()
	began := time.Now()
	deadline, tick := time.After(time.Minute), time.NewTicker(5*time.Millisecond)
	defer tick.Stop()
	for got := get(); got != want; got = get() {
		select {
		case <-tick.C:
			tick.Reset(5*time.Millisecond + time.Since(began)/10) // poll less often as the wait grows
		case <-deadline:
			t.Fatalf("not in time:\ngot  %v\nwant %v", got, want)
		}
	}
}

// Located waits until a catalog has an app, and the localities of its regions.
func Located(t testing.TB, c *catalog.Client, app string) {
	t.Helper()
	Eventually(t, true, func() bool {
		view, _ := c.Get(t.Context(), app)
		return !slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return e.Locality == "" })
	})
}

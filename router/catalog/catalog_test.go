package catalog_test

import (
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// edge is a certificate authority with the certificates of a test.
type edge struct {
	t     testing.TB
	ca    *certtest.Authority
	hosts []string // host names in the certificates of source
}

func newEdge(t testing.TB) *edge {
	t.Helper()
	ca := certtest.New(t, "test")
	return &edge{t, ca, []string{"127.0.0.1"}}
}

func (e *edge) source(id identity.ID) *identity.Source {
	e.t.Helper()
	return e.ca.Source(id, e.hosts...)
}

func (e *edge) tls() *tls.Config {
	return e.source(identity.ID{Fleet: "test", Role: identity.Client, Name: "edge"}).Client(identity.HasRole("test", identity.Router))
}

// router is a fake router that sends given messages.
type router struct {
	routerv1.UnimplementedRouterServiceServer
	addr string
	stop func()
	read atomic.Int64 // bytes that clients have sent
	deaf atomic.Bool  // it refuses every watch

	mu    sync.Mutex
	says  []*routerv1.WatchResponse // messages for each watch, sent when it asks for an app
	moved chan struct{}
	added []string
}

func (e *edge) router(name string, says ...*routerv1.WatchResponse) *router {
	e.t.Helper()
	return e.serve(identity.ID{Fleet: "test", Role: identity.Router, Name: name}, says...)
}

// serve starts a router under any identity.
func (e *edge) serve(id identity.ID, says ...*routerv1.WatchResponse) *router {
	e.t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		e.t.Fatal(err)
	}
	r := &router{addr: lis.Addr().String(), says: says, moved: make(chan struct{})}
	srv := rpc.NewServer(rpc.ServerConfig{Identity: e.source(id)})
	routerv1.RegisterRouterServiceServer(srv.Server, r)
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.Server.Serve(countingListener{lis, &r.read}) }()
	r.stop = sync.OnceFunc(func() { srv.Server.Stop(); <-done })
	e.t.Cleanup(r.stop)
	return r
}

func (r *router) say(msgs ...*routerv1.WatchResponse) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.says = append(r.says, msgs...)
	close(r.moved)
	r.moved = make(chan struct{})
}

func (r *router) Watch(stream routerv1.RouterService_WatchServer) error {
	if r.deaf.Load() {
		return status.Error(codes.Unavailable, "not yet")
	}
	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		if app := req.GetAddApp(); app != "" {
			r.mu.Lock()
			r.added = append(r.added, app)
			r.mu.Unlock()
			break
		}
	}
	for sent := 0; ; {
		r.mu.Lock()
		says, moved := r.says[sent:], r.moved
		r.mu.Unlock()
		for _, m := range says {
			if err := stream.Send(m); err != nil {
				return err
			}
		}
		sent += len(says)
		select {
		case <-moved:
		case <-stream.Context().Done():
			return nil
		}
	}
}

// list returns the messages of a whole list of the app web.
func list(rows ...*routerv1.WatchResponse) []*routerv1.WatchResponse {
	reset := &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Reset_{Reset_: &routerv1.RegionReset{}}}
	end := &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Synced{Synced: &routerv1.RegionSynced{}}}
	return append(append([]*routerv1.WatchResponse{reset, live}, rows...), end, synced(true))
}

func machine(id string) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Machine{
		Machine: &regionv1.Machine{Worker: "w1", Id: id, Addresses: []string{"10.0.0." + id}, Current: true, Routable: true},
	}}
}

func stands(s clusterv1.CoverageState) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{App: "web", Region: "iad", Event: &routerv1.WatchResponse_Status{
		Status: &routerv1.RegionStatus{Coverage: &clusterv1.Coverage{Region: "iad", State: s}},
	}}
}

func synced(complete bool) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{
		Complete: complete, Coverage: []*clusterv1.Coverage{{Region: "iad", State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}},
	}}}
}

var live = stands(clusterv1.CoverageState_COVERAGE_STATE_LIVE)

// start runs a catalog until the test ends or stop is called.
func start(t testing.TB, cfg catalog.Config) (*catalog.Client, func()) {
	t.Helper()
	c, err := catalog.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.Watch("web")
	return c, routertest.Run(t, c.Run)
}

// nobody returns an address on which no process listens.
func nobody(t testing.TB) string {
	t.Helper()
	address, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// until calls Lookup until cond returns true.
func until(t testing.TB, c *catalog.Client, what string, cond func(catalog.View) bool) catalog.View {
	t.Helper()
	deadline, tick := time.After(time.Minute), time.NewTicker(100*time.Millisecond)
	defer tick.Stop()
	for {
		changed := c.Changed()
		if v, _ := c.Lookup("web"); cond(v) {
			return v
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-deadline:
			v, ok := c.Lookup("web")
			t.Fatalf("not in time: %s (%v, %v)", what, v, ok)
		}
	}
}

func TestKeepsServingWhenEveryRouterIsDown(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	v := until(t, c, "complete", func(v catalog.View) bool { return v.Complete && v.Age == 0 })
	if len(v.Endpoints) != 1 {
		t.Errorf("%+v", v)
	}
	r.stop()
	v = until(t, c, "old", func(v catalog.View) bool { return v.Age > 0 })
	if v.Complete || len(v.Endpoints) != 1 {
		t.Errorf("%+v", v)
	}
}

func TestColdRouterTakesNothingAway(t *testing.T) {
	t.Parallel()
	e := newEdge(t)
	// The second router has just started and cannot reach the region.
	lost := &routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{
		Coverage: []*clusterv1.Coverage{{Region: "iad", State: clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE}},
	}}}
	good := e.router("r1", machine("1"), machine("2"), live, synced(true))
	dir := t.TempDir()
	cold := e.router("r2", stands(clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE), lost)
	c, stop := start(t, catalog.Config{Routers: []string{good.addr}, TLS: e.tls(), Dir: dir})
	until(t, c, "both machines", func(v catalog.View) bool { return v.Complete && len(v.Endpoints) == 2 })
	stop()
	c, _ = start(t, catalog.Config{Routers: []string{cold.addr}, TLS: e.tls(), Dir: dir})
	until(t, c, "a word of the cold router", func(catalog.View) bool {
		cold.mu.Lock()
		defer cold.mu.Unlock()
		return len(cold.added) > 0
	})
	cold.say(machine("3"))
	v := until(t, c, "the third machine", func(v catalog.View) bool { return len(v.Endpoints) == 3 })
	if v.Complete || v.Age == 0 {
		t.Errorf("%+v", v)
	}
}

func TestSecondRouterTakesOver(t *testing.T) {
	e := newEdge(t)
	first, second := e.router("r1", machine("1"), live, synced(true)), e.router("r2", machine("1"), live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{first.addr, second.addr, nobody(t)}, TLS: e.tls()})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
	followed, other := first, second
	first.mu.Lock()
	if len(first.added) == 0 {
		followed, other = second, first
	}
	first.mu.Unlock()
	followed.stop()
	other.say(machine("2"))
	until(t, c, "the other router's word", func(v catalog.View) bool { return v.Complete && len(v.Endpoints) == 2 })
}

func TestStartsFromTheLastGoodFileAndRefusesABadOne(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	dir := t.TempDir()
	c, stop := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls(), Dir: dir})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
	stop()
	r.stop()
	silent := catalog.Config{Routers: []string{nobody(t)}, TLS: e.tls(), Dir: dir}
	c, stop = start(t, silent)
	v, ok := c.Lookup("web")
	if !ok || len(v.Endpoints) != 1 || v.Age <= 0 || v.Complete {
		t.Errorf("cold start: %+v, %v", v, ok)
	}
	stop()
	other := silent
	other.Fleet = "other"
	if c, err := catalog.New(other); err != nil {
		t.Error(err)
	} else if _, ok := c.Lookup("web"); ok {
		t.Error("a file of another fleet is served")
	}
	path := filepath.Join(dir, catalog.LastGood)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, data[:len(data)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	c, stop = start(t, silent)
	if _, ok := c.Lookup("web"); ok {
		t.Error("a truncated file is served")
	}
	stop()
	if after, err := os.ReadFile(path); err != nil || len(after) != len(data)-1 {
		t.Error("a client that heard nobody overwrote the file")
	}
}

func TestUnwatchForgets(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	c, _ := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete })
	c.Unwatch("web")
	until(t, c, "gone", func(catalog.View) bool { _, ok := c.Lookup("web"); return !ok })
}

func TestConfigNamesEveryProblem(t *testing.T) {
	if _, err := catalog.New(catalog.Config{}); err == nil || len(err.Error()) < 30 {
		t.Errorf("%v", err)
	}
}

func TestLookupAllocatesNothing(t *testing.T) {
	e := newEdge(t)
	r := e.router("r1", machine("1"), live, synced(true))
	c, stop := start(t, catalog.Config{Routers: []string{r.addr}, TLS: e.tls()})
	until(t, c, "complete", func(v catalog.View) bool { return v.Complete && v.Age == 0 })
	look := func() {
		if v, ok := c.Lookup("web"); !ok || len(v.Endpoints) == 0 {
			t.Fatal("nothing there")
		}
		c.Lookup("none")
	}
	least := func() float64 { // the client and its router run in the same process and sometimes allocate
		n := testing.AllocsPerRun(1000, look)
		for range 10 {
			n = min(n, testing.AllocsPerRun(1000, look))
		}
		return n
	}
	if n := least(); n != 0 {
		t.Errorf("current: %v allocations", n)
	}
	stop()
	if n := least(); n != 0 {
		t.Errorf("stale: %v allocations", n)
	}
}

// many returns a core with many apps, all current.
func many(apps, machines int) (*core.Core, []string) {
	co := core.New("")
	names := make([]string, apps)
	for i := range names {
		names[i] = fmt.Sprintf("app-%d", i)
		for j := range machines {
			m := machine(fmt.Sprint(j))
			m.App = strings.Clone(names[i]) // as if it was received
			co.Step(m, time.Now())
		}
		m := stands(clusterv1.CoverageState_COVERAGE_STATE_LIVE)
		m.App = names[i]
		co.Step(m, time.Now())
	}
	return co, names
}

func TestAMachineTakesAtMost360Bytes(t *testing.T) {
	if testing.Short() {
		t.Skip("measures 40,000 machines, in one goroutine")
	}
	heap := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const apps, machines = 2_000, 20
	before := heap()
	co, _ := many(apps, machines)
	c := catalog.Holding(co.Ready())
	if each := (heap() - before) / (apps * machines); each > 360 {
		t.Errorf("a machine takes %d bytes", each)
	}
	runtime.KeepAlive(co)
	runtime.KeepAlive(c)
}

func BenchmarkLookup(b *testing.B) {
	const apps = 50_000
	co, names := many(apps, 20)
	c := catalog.Holding(co.Ready())
	bare := make(map[string]catalog.View, apps)
	for _, n := range names {
		v, _ := c.Lookup(n)
		bare[v.Endpoints[0].App] = v // the catalog's own string, so that both lookups read memory that is equally far away
	}
	rand.Shuffle(apps, func(i, j int) { names[i], names[j] = names[j], names[i] })
	for i, n := range names {
		names[i] = strings.Clone(n)
	}
	b.Run("bare map", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			if v, ok := bare[names[i%apps]]; !ok || v.Age != 0 {
				b.Fatal("nothing there, or old")
			}
		}
	})
	b.Run("catalog", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			if v, ok := c.Lookup(names[i%apps]); !ok || v.Age != 0 {
				b.Fatal("nothing there, or old")
			}
		}
	})
}

func BenchmarkPublish(b *testing.B) {
	const apps, machines = 50_000, 20
	co, names := many(apps, machines)
	c := catalog.Holding(co.Ready())
	port := uint32(0) // makes each message a change
	for _, traits := range []struct{ name, metadata string }{
		{"none", ""},
		{"source", `{"firebreak":{"source":"docker","result":"HTTP 200"}}`},
		{"tags", `{"firebreak":{"weight":5,"tags":["blue","v2"],"source":"docker","result":"HTTP 200"}}`},
	} {
		b.Run("traits="+traits.name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				m := machine(fmt.Sprint(i % machines))
				port++
				m.App, m.GetMachine().Metadata = names[i%apps], traits.metadata
				m.GetMachine().Services = []*regionv1.Service{{Port: port}}
				co.Step(m, time.Now())
				c.Show(co.Ready())
			}
		})
	}
}

func TestItNeverShowsLessWhileTheNextRouterLists(t *testing.T) {
	r := routertest.StartScripted(t)
	c, _ := r.Catalog(catalog.Config{})
	stream := r.Accept()
	stream.Send(list(machine("1"), machine("2"))...)
	until(t, c, "both machines", func(v catalog.View) bool { return v.Complete && len(v.Endpoints) == 2 })
	stream.Close()
	stream = r.Accept()
	messages := list(machine("3"), machine("1"))
	stream.Send(messages[:3]...)
	until(t, c, "the old machines and the new one", func(v catalog.View) bool { return len(v.Endpoints) == 3 })
	stream.Send(messages[3:]...)
	until(t, c, "only those of the list", func(v catalog.View) bool { return v.Complete && v.Age == 0 && len(v.Endpoints) == 2 })
}

func TestAnInvalidNameCostsNoOtherApp(t *testing.T) {
	r := routertest.Start(t)
	c, _ := r.Catalog(catalog.Config{})
	c.Watch("No App")
	_, getErr := c.Get(t.Context(), "No App")
	_, waitErr := c.Wait(t.Context(), catalog.AllApps)
	if view, err := c.Get(t.Context(), "web"); err != nil || !view.Complete || getErr == nil || waitErr == nil || len(c.Apps()) != 1 {
		t.Errorf("%+v, %v; %v; %v; apps %q", view, err, getErr, waitErr, c.Apps())
	}
}

func TestMetadataIsKeptOnlyIfWantedAndAlsoInTheLastGoodFile(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1", func(m *regionv1.Machine) { m.Metadata = `{"a":1}` }))
	for wanted, want := range map[bool]string{false: "", true: `{"a":1}`} {
		cfg := catalog.Config{Dir: t.TempDir(), Metadata: wanted}
		c, stop := r.Catalog(cfg)
		_, err := c.Get(t.Context(), "web")
		stop()
		c, _ = r.Catalog(cfg)
		if view, _ := c.Lookup("web"); err != nil || view.Endpoints[0].Metadata != want || view.Endpoints[0].Services[0].Port != 80 {
			t.Errorf("%+v, %v", view, err)
		}
	}
}

func TestAnAppOfWhichNothingIsKnownIsNotSavedAsEmpty(t *testing.T) {
	r := routertest.Start(t)
	r.Silence("ams")
	cfg := catalog.Config{Dir: t.TempDir()}
	c, stop := r.Catalog(cfg)
	if view, err := c.Get(t.Context(), "web"); err != nil || view.WasCovered {
		t.Fatalf("%+v, %v", view, err)
	}
	stop()
	if c, _ = r.Catalog(cfg); len(c.Apps()) > 0 {
		t.Errorf("it starts with %q", c.Apps())
	}
}

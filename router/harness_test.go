package router_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
	"github.com/firebreak-dev/firebreak/internal/testkit/certtest"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router"
)

const testFleet = "test"

// world is a small fleet of fake regions and a global node, with real servers and TLS on
// loopback.
type world struct {
	t       testing.TB
	host    string
	ca      *certtest.Authority
	dir     string
	regions map[string]*region
	global  *global
	token   string // of the routers' HTTP
}

func newWorld(t testing.TB, names ...string) *world {
	t.Helper()
	ca := certtest.New(t, testFleet)
	w := &world{t: t, host: loopback.Host(), ca: ca, dir: t.TempDir(), regions: map[string]*region{}}
	for _, name := range names {
		w.regions[name] = &region{name: name, apps: map[string][]*regionv1.Machine{}, moved: make(chan struct{})}
		w.serveRegion(w.regions[name], w.host+":0")
		w.regions[name].gateways = []*globalv1.Gateway{{Node: name + "-w1", Address: w.regions[name].addr}}
	}
	w.global = &global{world: w, moved: make(chan struct{}), hidden: map[string]bool{}, classes: map[[2]string]uint32{}}
	w.global.addr = w.serve(identity.ID{Fleet: testFleet, Role: identity.Global, Name: "g1"}, w.host+":0",
		func(s *grpc.Server) { globalv1.RegisterDirectoryServiceServer(s, w.global) }, &w.global.stop)
	return w
}

// source returns an identity of the fleet.
func (w *world) source(id identity.ID) *identity.Source {
	w.t.Helper()
	return w.ca.Source(id, w.host)
}

// edgeWithTables returns the certificate of an edge whose token lets it run SQL.
func (w *world) edgeWithTables() *identity.Source {
	w.t.Helper()
	check := func(err error) {
		if err != nil {
			w.t.Fatal(err)
		}
	}
	id := identity.ID{Fleet: testFleet, Role: identity.Client, Name: "edge"}
	issuer, err := w.ca.NewIssuer(time.Now())
	check(err)
	key, err := identity.NewKey()
	check(err)
	order := identity.Order{ID: id, Host: identity.KeyFingerprint(key.Public), Key: key.PublicKey(), TTL: time.Hour, ReadsTables: true}
	chain, err := issuer.Issue(order, time.Now())
	check(err)
	files := w.ca.Files(id)
	check(files.Switch(key, chain))
	source, err := identity.Load(files)
	check(err)
	return source
}

// serve runs a server until the test ends or stop is called.
func (w *world) serve(id identity.ID, addr string, register func(*grpc.Server), stop *func()) string {
	w.t.Helper()
	lis, err := net.Listen("tcp", addr)
	if err != nil {
		w.t.Fatal(err)
	}
	srv := rpc.NewServer(rpc.ServerConfig{Identity: w.source(id)})
	register(srv.Server)
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.Server.Serve(lis) }()
	*stop = sync.OnceFunc(func() { srv.Server.Stop(); <-done })
	w.t.Cleanup(*stop)
	return lis.Addr().String()
}

// serveRegion starts a gateway of a region.
func (w *world) serveRegion(r *region, addr string) {
	w.t.Helper()
	r.addr = w.serve(identity.ID{Fleet: testFleet, Role: identity.Gateway, Region: r.name, Name: r.name + "-w1"}, addr,
		func(s *grpc.Server) { regionv1.RegisterRegionServiceServer(s, r) }, &r.stop)
}

// router starts a router on a data directory and returns a client of it.
func (w *world) router(data string, globals ...string) (routerv1.RouterServiceClient, *router.Router, func()) {
	w.t.Helper()
	r, err := router.New(w.t.Context(), router.Config{
		Fleet: testFleet, Node: "r1", Data: data, Control: filepath.Join(data, "control.toml"), GRPC: "127.0.0.1:0", Globals: globals, Logger: logger(w.t),
		Identity: w.source(identity.ID{Fleet: testFleet, Role: identity.Router, Name: "r1"}), Locality: "near", HTTP: "127.0.0.1:0", HTTPToken: w.token,
		Postgres: postgres.Port{Listen: "127.0.0.1:0"},
	})
	if err != nil {
		w.t.Fatal(err)
	}
	end := run(w.t, r.Run)
	conn, err := rpc.Dial(r.Addresses().GRPC, w.edgeWithTables(), identity.HasRole(testFleet, identity.Router))
	if err != nil {
		w.t.Fatal(err)
	}
	stop := sync.OnceFunc(func() {
		_ = conn.Close()
		end()
	})
	w.t.Cleanup(stop)
	eventually(w.t, "connected", func() bool { // after a slow first attempt, a call fails at once
		conn.Connect()
		return conn.GetState() == connectivity.Ready
	})
	return routerv1.NewRouterServiceClient(conn), r, stop
}

// run calls fn until the test ends or the returned function is called.
func run(t testing.TB, fn func(context.Context) error) func() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- fn(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func logger(t testing.TB) *slog.Logger {
	if testing.Verbose() {
		return slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	return slog.New(slog.DiscardHandler)
}

// region is a fake gateway with the machines of one region.
type region struct {
	regionv1.UnimplementedRegionServiceServer
	name, addr string
	stop       func()

	mu        sync.Mutex
	apps      map[string][]*regionv1.Machine
	gateways  []*globalv1.Gateway
	mode      string // "", "hang", "refuse", "unready", "cut", "bad row", "outdated", "no routes"
	asked     int
	described int
	alarms    []string
	watched   map[string]int // app → current interests
	moved     chan struct{}
	ends      map[string]bool // apps for which a machine ends all the time
}

func (r *region) set(app string, n int) {
	var list []*regionv1.Machine
	for i := range n {
		list = append(list, r.machine(app, fmt.Sprintf("%s-%d", app, i)))
	}
	r.change(func() { r.apps[app] = list })
}

// replace makes one change: a machine ends and another one starts.
func (r *region) replace(app, gone, begins string) {
	r.change(func() {
		list := slices.Clone(r.apps[app])
		list = slices.DeleteFunc(list, func(m *regionv1.Machine) bool { return m.Id == gone })
		r.apps[app] = append(list, r.machine(app, begins))
	})
}

func (r *region) machine(app, id string) *regionv1.Machine {
	return &regionv1.Machine{
		Worker: r.name + "-w1", Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Epoch: 1,
		Addresses: []string{"10." + r.name + "." + id}, Current: true, Routable: true,
	}
}

// change calls fn with the region's lock held and wakes all watches.
func (r *region) change(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
	close(r.moved)
	r.moved = make(chan struct{})
}

func (r *region) look() (mode string, moved <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mode, r.moved
}

func (r *region) coverage() *clusterv1.Coverage {
	if r.mode == "unready" {
		return &clusterv1.Coverage{Region: r.name, State: clusterv1.CoverageState_COVERAGE_STATE_STALE, AgeMs: 1000}
	}
	return &clusterv1.Coverage{Region: "a lie", State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}
}

func (r *region) Query(req *regionv1.QueryRequest, stream regionv1.RegionService_QueryServer) error {
	r.mu.Lock()
	if !strings.HasSuffix(req.GetSql(), " AS ping") {
		r.asked++
	}
	mode, cov := r.mode, r.coverage()
	newestEnd := int64(-1)
	if r.ends[req.GetApp()] || req.GetApp() == "" && len(r.ends) > 0 {
		newestEnd = 0
	}
	var rows []*clusterv1.Row
	columns := []string{"n"}
	if strings.Contains(req.GetSql(), "sqlite_schema") {
		columns = []string{"table", "column", "type"}
	} else if len(req.GetArgs()) == 1 {
		rows = append(rows, intRow(int64(len(r.apps[string(req.GetArgs()[0].GetText())]))))
	} else {
		columns = []string{"app", "n"}
		for _, app := range slices.Sorted(maps.Keys(r.apps)) {
			row := intRow(int64(len(r.apps[app])))
			row.Values = append([]*clusterv1.Value{{Kind: &clusterv1.Value_Text{Text: []byte(app)}}}, row.Values...)
			rows = append(rows, row)
		}
	}
	r.mu.Unlock()
	switch mode {
	case "hang":
		<-stream.Context().Done()
		return stream.Context().Err()
	case "refuse":
		return status.Error(codes.PermissionDenied, "go away")
	case "no column":
		return status.Error(codes.InvalidArgument, "query: no such column: region")
	case "bad SQL":
		return status.Error(codes.InvalidArgument, "syntax error")
	case "bad SQL, not ready":
		return status.Error(codes.FailedPrecondition, "syntax error")
	case "bad row":
		rows = append(rows, &clusterv1.Row{})
	}
	if err := stream.Send(&regionv1.QueryResponse{Columns: columns, Rows: rows}); err != nil || mode == "cut" {
		return err
	}
	return stream.Send(&regionv1.QueryResponse{End: &regionv1.QueryEnd{Rows: uint64(len(rows)), Coverage: cov, NewestEndAgeMs: newestEnd}})
}

// Status describes the region's only gateway and a dead node.
func (r *region) Status(ctx context.Context, req *regionv1.StatusRequest) (*regionv1.StatusResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.described++
	if r.mode == "refuse" {
		return nil, status.Error(codes.PermissionDenied, "go away")
	}
	machines := 0
	for _, list := range r.apps {
		machines += len(list)
	}
	if req.GetNode() != "" && req.GetNode() != r.name+"-w1" {
		return nil, status.Errorf(codes.NotFound, "no node %q", req.GetNode())
	}
	return &regionv1.StatusResponse{
		Region: r.name, Node: r.name + "-w1", Fit: r.mode != "unready", UnfitBecause: r.mode, Machines: uint64(machines), Changes: uint64(10 * r.described), Gateway: true,
		PropagationP50Ms: 1, PropagationP99Ms: 2, Alarms: r.alarms, Members: []*regionv1.Member{{Node: r.name + "-w2", State: "dead", StateAgeMs: 5000}},
	}, nil
}

// GetMachine finds a machine by its id.
func (r *region) GetMachine(_ context.Context, req *regionv1.GetMachineRequest) (*regionv1.GetMachineResponse, error) {
	out := &regionv1.GetMachineResponse{}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, list := range r.apps {
		for _, m := range list {
			if m.Id == req.GetId() {
				out.Claims = append(out.Claims, m)
			}
		}
	}
	return out, nil
}

// looks returns how often the region was asked for its status.
func (r *region) looks(app string) (described, watched int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.described, r.watched[app]
}

// questions returns the number of queries that the region received.
func (r *region) questions() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.asked
}

func intRow(n int64) *clusterv1.Row {
	return &clusterv1.Row{Values: []*clusterv1.Value{{Kind: &clusterv1.Value_Integer{Integer: n}}}}
}

func (r *region) Watch(stream regionv1.RegionService_WatchServer) error {
	reqs, errs := make(chan *regionv1.WatchRequest), make(chan error, 1)
	go func() {
		for {
			req, err := stream.Recv()
			if err != nil {
				errs <- err
				return
			}
			reqs <- req
		}
	}()
	interests := map[uint64]string{}
	sent := map[uint64]map[string]*regionv1.Machine{}
	defer r.change(func() {
		for _, app := range interests {
			r.watched[app]--
		}
	})
	status := ""
	routed := func() {}
	for {
		mode, moved := r.look()
		if mode == "hang" {
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		r.mu.Lock()
		cov := r.coverage()
		r.mu.Unlock()
		if cov.State.String() != status {
			status = cov.State.String()
			_ = stream.Send(&regionv1.WatchResponse{Event: &regionv1.WatchResponse_Status{Status: &regionv1.WatchStatus{Coverage: cov, NewestEndAgeMs: -1}}})
		}
		routed()
		for _, id := range slices.Sorted(maps.Keys(interests)) {
			r.update(stream, id, interests[id], sent)
		}
		select {
		case err := <-errs:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case <-moved:
		case req := <-reqs:
			switch p := req.GetPart().(type) {
			case *regionv1.WatchRequest_Add:
				if p.Add.GetRoutedApps() {
					routed = r.beginRouted(stream, p.Add.Id)
					continue
				}
				interests[p.Add.Id] = p.Add.GetApp()
				r.change(func() {
					if r.watched == nil {
						r.watched = map[string]int{}
					}
					r.watched[p.Add.GetApp()]++
				})
			case *regionv1.WatchRequest_Remove:
				app := interests[p.Remove]
				delete(interests, p.Remove)
				r.change(func() { r.watched[app]-- })
			}
		}
	}
}

// update sends the machines that changed since the last call.
func (r *region) update(stream regionv1.RegionService_WatchServer, id uint64, app string, sent map[uint64]map[string]*regionv1.Machine) {
	r.mu.Lock()
	list := slices.Clone(r.apps[app])
	r.mu.Unlock()
	first := sent[id] == nil
	if first {
		sent[id] = map[string]*regionv1.Machine{}
		_ = stream.Send(&regionv1.WatchResponse{Interest: id, Event: &regionv1.WatchResponse_Snapshot{Snapshot: &regionv1.WatchSnapshot{}}})
	}
	now := map[string]*regionv1.Machine{}
	var out []*regionv1.WatchResponse
	for _, m := range list {
		now[m.Id] = m
		if sent[id][m.Id] != m {
			out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Machine{Machine: m}})
		}
	}
	for gone, m := range sent[id] {
		if now[gone] == nil {
			out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Gone{Gone: &regionv1.MachineGone{Worker: m.Worker, Id: gone, Ended: true}}})
		}
	}
	sent[id] = now
	if first {
		out = append(out, &regionv1.WatchResponse{Event: &regionv1.WatchResponse_Synced{Synced: &regionv1.WatchSynced{}}})
	}
	for _, ev := range out {
		ev.Interest = id
		_ = stream.Send(ev)
	}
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

// eventually waits until cond returns true.
func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	began := time.Now()
	deadline := time.After(time.Minute)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-deadline:
			t.Fatalf("not in time: %s", what)
		case <-tick.C:
			tick.Reset(10*time.Millisecond + time.Since(began)/10) // poll less often as the wait grows
		}
	}
}

package poolstream_test

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/internal/testkit/shortdir"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/poolstream"
)

type request = poolv1.WatchPoolsRequest

var healthy = routertest.Healthy

// edge is a server with its catalog.
type edge struct {
	*poolstream.Server
	t       *testing.T
	catalog *catalog.Client
	target  string
}

func start(t *testing.T, r *routertest.Router, cfg catalog.Config) *edge {
	c, _ := r.Catalog(cfg)
	e := &edge{Server: poolstream.New(poolstream.Config{Catalog: c, Routes: cfg.Routes}), t: t, catalog: c}
	path := filepath.Join(shortdir.New(t), "pools.sock")
	lis, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	srv := grpc.NewServer(grpc.WaitForHandlers(true))
	e.Register(srv)
	go func() { _ = srv.Serve(lis) }()
	t.Cleanup(srv.Stop)
	e.target = "unix:" + path
	return e
}

func (e *edge) follow(names ...string) *pooltest.Proxy {
	return pooltest.Connect(e.t, e.target, &request{AddPools: names})
}

// await applies updates until a pool has some addresses.
func await(p *pooltest.Proxy, name, want string) *pooltest.Pool {
	p.Until(func() bool { return p.Pools[name].String() == want })
	return p.Pools[name]
}

func asleep(m *regionv1.Machine) {
	m.State = regionv1.MachineState_MACHINE_STATE_STOPPING
	m.Routable = false
	m.Metadata = `{"firebreak":{"asleep":true}}`
}

func TestANameChoosesAServiceAndATag(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	both := routertest.Serving(&regionv1.Service{Name: "http", Port: 80}, &regionv1.Service{Name: "grpc", Port: 90})
	r.Set("web", healthy("iad", "a", "10.0.0.1", both), healthy("iad", "b", "fd00::2", both, routertest.Weighing(3, "blue")),
		healthy("iad", "c", "10.0.0.3", routertest.Weighing(0)))
	p := start(t, r, catalog.Config{}).follow("web", "web+blue/grpc")
	await(p, "web", "10.0.0.1:80 [fd00::2]:80")
	got := await(p, "web+blue/grpc", "[fd00::2]:90").Endpoints["iad/iad-1/b"]
	want := &poolv1.Endpoint{
		Key: "iad/iad-1/b", Address: "[fd00::2]:90", Protocol: "h2c", Weight: 3, Region: "iad", Worker: "iad-1", Machine: "b", Tags: []string{"blue"},
	}
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	p.Send(&request{RemovePools: []string{"web"}})
	await(p, "web", "unknown")
}

func TestOnlyAnAppWithoutAnyMachineHasNoMachines(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("starts", healthy("iad", "a", "10.0.0.1", routertest.Starting))
	r.Set("db", healthy("iad", "b", "10.0.0.2", routertest.Serving(&regionv1.Service{Name: "sql", Port: 5432})))
	p := start(t, r, catalog.Config{}).follow("starts", "db", "nothing")
	for name, want := range map[string]bool{"starts": false, "db": false, "nothing": true} {
		if pool := await(p, name, "").Last; pool.GetNoMachines() != want || !pool.GetComplete() {
			t.Errorf("%s: %v", name, pool)
		}
	}
	r.Stop()
	p.Until(func() bool { return !p.Pools["nothing"].Last.GetNoMachines() })
}

func TestAPoolAgesAndStaysWithoutARouter(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	p := start(t, r, catalog.Config{}).follow("web")
	if pool := await(p, "web", "10.0.0.1:80").Last; pool.GetAgeMs() != 0 || !pool.GetComplete() {
		t.Fatal(pool)
	}
	r.Stop()
	p.Until(func() bool { return p.Pools["web"].Last.GetAgeMs() > 0 })
	if pool := p.Pools["web"]; pool.String() != "10.0.0.1:80" || pool.Last.GetComplete() || len(pool.Last.GetRegions()) != 1 {
		t.Error(pool.Last)
	}
}

func TestASleepingMachineIsListedApartUntilItWakes(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1", asleep))
	p := start(t, r, catalog.Config{}).follow("web")
	if pool := await(p, "web", ""); pool.Asleep["iad/iad-1/a"].GetWorker() != "iad-1" || pool.Last.GetNoMachines() || pool.Last.GetIdle() != 0 {
		t.Fatal(pool.Last)
	}
	r.Set("web", healthy("iad", "a", "10.0.0.1", routertest.Starting))
	p.Until(func() bool { return p.Pools["web"].Last.GetIdle() == 1 && len(p.Pools["web"].Asleep) == 0 })
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	if pool := await(p, "web", "10.0.0.1:80"); pool.Last.GetIdle() != 0 {
		t.Error(pool.Last)
	}
}

func TestAChangeAmong20000MachinesSendsOneEndpoint(t *testing.T) {
	if testing.Short() {
		t.Skip("too large for the race detector")
	}
	t.Parallel()
	r := routertest.StartScripted(t)
	e := start(t, r, catalog.Config{Home: "iad", NoCanary: true})
	p := e.follow("web")
	routertest.Eventually(t, true, e.HasClients)
	stream := r.Accept()
	publish := func(i int, change func(*regionv1.Machine)) {
		m := healthy([]string{"iad", "ams"}[i%2], fmt.Sprintf("%020d", i), fmt.Sprintf("10.0.%d.%d", i/250, i%250+1), change)
		stream.Send(&routerv1.WatchResponse{App: "web", Region: m.Region, Event: &routerv1.WatchResponse_Machine{Machine: m.Machine}})
	}
	for i := range 20_000 {
		switch i % 10 {
		case 2:
			publish(i, routertest.Suspect)
		case 4, 6, 8: // the home spills, so each change there moves the share of every machine
			publish(i, routertest.Failing)
		default:
			publish(i, routertest.Weighing(1))
		}
	}
	stream.Send(&routerv1.WatchResponse{App: "web", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: true}}})
	p.Until(func() bool { return p.Pools["web"] != nil && len(p.Pools["web"].Endpoints) == 14_000 })
	if parts := e.follow("web").Next(); len(parts) < 2 || len(parts[0].GetPools()[0].GetRegions()) != 2 {
		t.Fatalf("the whole pool has %d messages", len(parts))
	}
	for i, change := range []func(*regionv1.Machine){routertest.Weighing(7), routertest.Suspect, routertest.Failing} {
		publish(5000*i, change)
		for changes := 0; changes == 0; {
			parts := p.Next()
			pool := parts[0].GetPools()[0]
			changes = len(pool.GetEndpoints()) + len(pool.GetRemovedEndpoints())
			if size := proto.Size(parts[0]); len(parts) > 1 || changes > 1 || size > 200 {
				t.Fatalf("change %d: %d messages; the first has %d changes in %d bytes", i, len(parts), changes, size)
			}
		}
	}
}

func TestANameThatCannotBeFollowedDoesNotEndTheStream(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	bad := []string{"", "*", "Web Shop", "web+", "web/", "web:80", "@web/http/http", "web+" + strings.Repeat("x", 3000)}
	names := append([]string{"web"}, bad...)
	for i := range 10_000 {
		names = append(names, fmt.Sprint("web+", i))
	}
	p := start(t, r, catalog.Config{}).follow(names...)
	await(p, "web", "10.0.0.1:80")
	if len(p.Refused) != len(bad)+1 || !strings.Contains(p.Refused["web+9999"], "pool limit reached (10000)") {
		t.Errorf("refusals: %.80q", p.Refused)
	}
}

func TestAClientThatHasClosedItsSideStillGetsChanges(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	p := start(t, r, catalog.Config{}).follow("web")
	if err := p.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	await(p, "web", "")
	r.Set("web", healthy("iad", "a", "10.0.0.1"))
	await(p, "web", "10.0.0.1:80")
}

func TestAClientThatDoesNotReadDelaysNoOther(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	e := start(t, r, catalog.Config{})
	stuck, other := e.follow("web"), e.follow("web")
	tag := strings.Repeat("x", 1000)
	for round := range 5 { // 10 MB, which is more than gRPC buffers
		machines := []routertest.Machine{}
		for i := range 200 {
			machines = append(machines, healthy("iad", fmt.Sprint(round, "-", i), fmt.Sprintf("10.0.%d.%d", round, i+1),
				routertest.Weighing(1, tag, tag, tag, tag, tag, tag, tag, tag, tag, tag)))
		}
		r.Set("web", machines...)
		other.Until(func() bool { return strings.Count(other.Pools["web"].String(), fmt.Sprint("10.0.", round, ".")) == 200 })
	}
	r.Set("web", healthy("iad", "last", "10.1.0.1"))
	await(other, "web", "10.1.0.1:80")
	await(stuck, "web", "10.1.0.1:80")
}

func TestAskingForRoutesThatTheEdgeLacksNamesTheKey(t *testing.T) {
	t.Parallel()
	e := start(t, routertest.Start(t), catalog.Config{})
	_, err := pooltest.Connect(t, e.target, &request{Routes: true}).Stream.Recv()
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "routes = true") {
		t.Error(err)
	}
}

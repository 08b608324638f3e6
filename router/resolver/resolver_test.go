package resolver_test

import (
	"context"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/resolver"
)

type fixture struct {
	*routertest.Router
	t       *testing.T
	catalog *catalog.Client
	ids     map[string]string // by address
}

func start(t *testing.T) *fixture {
	f := &fixture{Router: routertest.Start(t), t: t, ids: map[string]string{}}
	f.catalog, _ = f.Catalog(catalog.Config{Locality: "near"})
	return f
}

// serve starts a machine with a gRPC server as one service.
func (f *fixture) serve(region, id, service string, changes ...func(*regionv1.Machine)) (_ routertest.Machine, stop func()) {
	lis, err := net.Listen("tcp", loopback.Host()+":0")
	if err != nil {
		f.t.Fatal(err)
	}
	srv := grpc.NewServer()
	healthpb.RegisterHealthServer(srv, health.NewServer())
	go srv.Serve(lis)
	f.t.Cleanup(srv.Stop)
	at := lis.Addr().(*net.TCPAddr)
	f.ids[at.String()] = id
	return routertest.Healthy(region, id, at.IP.String(), append(changes, routertest.Serving(&regionv1.Service{Name: service, Port: uint32(at.Port)}))...), srv.Stop
}

// dial returns a function that makes some calls, and returns the machines that answered or the
// first error.
func (f *fixture) dial(target string) func() string {
	conn, err := grpc.NewClient(target, grpc.WithResolvers(resolver.New(f.catalog)), grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	return func() string {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
		defer cancel()
		reached := map[string]bool{}
		for range 8 {
			var by peer.Peer
			if _, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&by)); err != nil {
				return err.Error()
			}
			reached[f.ids[by.Addr.String()]] = true
		}
		return strings.Join(slices.Sorted(maps.Keys(reached)), " ")
	}
}

func TestCallsGoToTheBestMachinesThatAnswer(t *testing.T) {
	f := start(t)
	a, stopA := f.serve("iad", "a", "grpc")
	b, _ := f.serve("iad", "b", "")
	far, stopFar := f.serve("ams", "far", "grpc")
	suspect, _ := f.serve("iad", "suspect", "grpc", routertest.Suspect)
	f.Set("orders", a, b, far, suspect)
	calls := f.dial("firebreak:///orders")
	routertest.Eventually(t, "a b", calls)
	f.Set("orders", a, far, suspect)
	routertest.Eventually(t, "a", calls)
	f.Stop() // from here on nobody tells the client of failures
	stopA()
	routertest.Eventually(t, "far", calls)
	stopFar()
	routertest.Eventually(t, "suspect", calls)
}

func TestAPlainClientSharesCallsByWeightAndFollowsAChange(t *testing.T) {
	f := start(t)
	a, _ := f.serve("iad", "a", "grpc")
	b, _ := f.serve("iad", "b", "grpc")
	other, _ := f.serve("iad", "other", "grpc", routertest.Weighing(100, "green"))
	conn, err := grpc.NewClient("firebreak:///orders+blue", grpc.WithResolvers(resolver.New(f.catalog)),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	tenths := func() (shares [2]int) { // of the calls that a and b get
		calls := map[string]int{}
		for range 100 {
			var by peer.Peer
			_, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}, grpc.Peer(&by))
			if err == nil {
				calls[f.ids[by.Addr.String()]]++
			}
		}
		return [2]int{(calls["a"] + 5) / 10, (calls["b"] + 5) / 10}
	}
	weigh := func(m routertest.Machine, weight int) routertest.Machine {
		m.Machine = proto.CloneOf(m.Machine)
		routertest.Weighing(weight, "blue")(m.Machine)
		return m
	}
	for _, want := range [][2]int{{2, 8}, {7, 3}, {0, 10}} {
		f.Set("orders", weigh(a, 1000*want[0]), weigh(b, 1000*want[1]), other)
		routertest.Eventually(t, want, tenths)
	}
}

func TestACallThatCannotBeRoutedSaysWhy(t *testing.T) {
	f := start(t)
	admin, _ := f.serve("iad", "a", "admin")
	f.Set("orders", admin)
	f.Set("starts", routertest.Healthy("iad", "a", "192.0.2.1", routertest.Starting))
	routertest.Eventually(t, "a", f.dial("firebreak:///orders/admin"))
	routertest.Eventually(t, "a", f.dial("firebreak:///orders:8080/admin"))
	for target, want := range map[string]string{
		"firebreak:///orders":            `no machine has an address and the service "grpc"`,
		"firebreak:///absent":            "no machine runs this app",
		"firebreak:///starts":            "all 1 machines are starting",
		"firebreak:///orders+blue/admin": `no machine has the tag "blue"`,
		"firebreak:///Orders":            "lower-case",
		"firebreak://orders":             "firebreak:///orders",
	} {
		calls := f.dial(target)
		routertest.Eventually(t, want, func() string {
			if got := calls(); !strings.Contains(got, want) {
				return got
			}
			return want
		})
	}
}

func TestItNeedsNeitherSQLiteNorCgo(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}} {{len .CgoFiles}}{{end}}", ".").Output()
	if err != nil || !strings.Contains(string(out), "router/catalog 0") {
		t.Fatalf("%s: %v", out, err)
	}
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "sqlite") || strings.Contains(line, "envoyproxy") || !strings.HasSuffix(line, " 0\n") {
			t.Errorf("it depends on %s", line)
		}
	}
}

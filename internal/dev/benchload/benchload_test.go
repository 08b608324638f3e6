package benchload_test

import (
	"cmp"
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/dev/benchload"
	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// fleet is servers of a throw-away authority, and an operator's certificate.
type fleet struct {
	t   *testing.T
	ca  *identity.Authority
	dir string
}

func newFleet(t *testing.T) *fleet {
	t.Helper()
	t.Setenv("FIREBREAK_DEV", t.TempDir()) // no dev fleet of the machine's
	ca, err := identity.NewAuthority("acme", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return &fleet{t, ca, t.TempDir()}
}

func (f *fleet) files(id identity.ID) identity.Files {
	f.t.Helper()
	cert, key, err := f.ca.Issue(id, []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		f.t.Fatal(err)
	}
	base := filepath.Join(f.dir, id.Name)
	out := identity.Files{Cert: base + ".pem", Key: base + ".key", CA: base + ".ca"}
	for path, data := range map[string][]byte{out.Cert: cert, out.Key: key, out.CA: f.ca.CertPEM()} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
	return out
}

func (f *fleet) serve(id identity.ID, register func(grpc.ServiceRegistrar)) string {
	f.t.Helper()
	source, err := identity.Load(f.files(id))
	if err != nil {
		f.t.Fatal(err)
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.t.Fatal(err)
	}
	srv := rpc.NewServer(rpc.ServerConfig{Identity: source})
	register(srv)
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error, 1)
	go func() { done <- rpc.Serve(ctx, srv, lis) }()
	f.t.Cleanup(func() { cancel(); <-done })
	return lis.Addr().String()
}

// node is a region node that counts writes.
type node struct {
	regionv1.UnimplementedRegionServiceServer
	published, withdrawn atomic.Int64
	events               chan *regionv1.Machine
}

func (n *node) Publish(_ context.Context, req *regionv1.PublishRequest) (*regionv1.PublishResponse, error) {
	n.published.Add(int64(len(req.Machines)))
	if n.events != nil {
		n.events <- req.Machines[0]
	}
	return &regionv1.PublishResponse{Written: &regionv1.Written{Changed: 1}}, nil
}

func (n *node) Withdraw(_ context.Context, req *regionv1.WithdrawRequest) (*regionv1.WithdrawResponse, error) {
	n.withdrawn.Add(int64(len(req.Ids)))
	return &regionv1.WithdrawResponse{}, nil
}

// router is a router that shows what was published.
type router struct {
	routerv1.UnimplementedRouterServiceServer
	complete bool
	events   chan *regionv1.Machine
}

func (r *router) Lookup(context.Context, *routerv1.LookupRequest) (*routerv1.LookupResponse, error) {
	return &routerv1.LookupResponse{Complete: r.complete, Coverage: []*clusterv1.Coverage{
		{Region: "iad", State: clusterv1.CoverageState_COVERAGE_STATE_LIVE}, {Region: "ams", State: clusterv1.CoverageState_COVERAGE_STATE_UNREACHABLE},
	}}, nil
}

func (r *router) Watch(stream routerv1.RouterService_WatchServer) error {
	if err := stream.Send(&routerv1.WatchResponse{App: "bench", Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{Complete: true}}}); err != nil {
		return err
	}
	for {
		select {
		case m := <-r.events:
			if err := stream.Send(&routerv1.WatchResponse{App: m.App, Event: &routerv1.WatchResponse_Machine{Machine: m}}); err != nil {
				return err
			}
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (f *fleet) node(n *node) string {
	return f.serve(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}, func(r grpc.ServiceRegistrar) {
		regionv1.RegisterRegionServiceServer(r, n)
	})
}

func nowhere(t *testing.T) string {
	t.Helper()
	address, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// run offers a short load as an operator. It has a worker for each operation, so all of them begin.
func (f *fleet) run(cfg benchload.Config) benchload.Report {
	f.t.Helper()
	cfg.Target.Identity = f.files(identity.ID{Fleet: "acme", Role: identity.Operator, Name: "op"})
	cfg.Rate, cfg.Workers, cfg.App = 40, 64, "bench"
	cfg.Duration, cfg.Timeout = 300*time.Millisecond, cmp.Or(cfg.Timeout, time.Minute)
	r, err := benchload.Run(f.t.Context(), cfg)
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

func (f *fleet) router(service routerv1.RouterServiceServer) string {
	return f.serve(identity.ID{Fleet: "acme", Role: identity.Router, Name: "r1"}, func(r grpc.ServiceRegistrar) {
		routerv1.RegisterRouterServiceServer(r, service)
	})
}

// wantFailures checks that a report has no rate, and that each of its errors has a text.
func wantFailures(t *testing.T, r benchload.Report, text string) {
	t.Helper()
	if r.Good() || r.PerSecond != nil || r.P50 != nil || r.Failed == 0 || len(r.Errors) == 0 {
		t.Errorf("want failures and no rate: %+v", r)
	}
	for _, e := range r.Errors {
		if !strings.Contains(e.Error, text) {
			t.Errorf("error %q lacks %q", e.Error, text)
		}
	}
}

func TestPublishMeasuresAndTakesBackWhatItWrote(t *testing.T) {
	f, s := newFleet(t), &node{}
	r := f.run(benchload.Config{Kind: benchload.Publish, Target: benchload.Target{Nodes: []string{f.node(s)}}})
	if !r.Good() || r.Sent != 12 || r.PerSecond == nil || r.P50 == nil || *r.P50 <= 0 {
		t.Errorf("%+v", r)
	}
	if s.published.Load() < 12 || s.withdrawn.Load() != s.published.Load() {
		t.Errorf("%d published, %d withdrawn", s.published.Load(), s.withdrawn.Load())
	}
}

func TestADeadProcessIsAnErrorBesideTheAnswersOfOthers(t *testing.T) {
	f, dead := newFleet(t), nowhere(t)
	for kind, target := range map[benchload.Kind]benchload.Target{
		benchload.Publish: {Nodes: []string{f.node(&node{}), dead}},
		benchload.Lookup:  {Routers: []string{f.router(&router{complete: true}), dead}},
	} {
		r := f.run(benchload.Config{Kind: kind, Target: target})
		wantFailures(t, r, dead)
		if r.Failed == r.Sent {
			t.Errorf("%s: all %d operations failed", kind, r.Sent)
		}
	}
}

func TestAnAnswerThatLacksARegionIsAFailure(t *testing.T) {
	f := newFleet(t)
	lookup := func(r *router) benchload.Report {
		return f.run(benchload.Config{Kind: benchload.Lookup, Target: benchload.Target{Routers: []string{f.router(r)}}})
	}
	wantFailures(t, lookup(&router{}), "region ams is unreachable")
	if r := lookup(&router{complete: true}); !r.Good() {
		t.Errorf("a complete answer: %+v", r)
	}
}

func TestWatchMeasuresFromTheWriteToTheEvent(t *testing.T) {
	f, events := newFleet(t), make(chan *regionv1.Machine, 100)
	cfg := benchload.Config{Kind: benchload.Watch}
	cfg.Target = benchload.Target{Routers: []string{f.router(&router{events: events})}, Nodes: []string{f.node(&node{events: events})}}
	if r := f.run(cfg); !r.Good() || r.Sent != 12 {
		t.Fatalf("%+v", r)
	}
	cfg.Target.Nodes, cfg.Timeout = []string{f.node(&node{})}, 5*time.Second // written, and never seen
	wantFailures(t, f.run(cfg), "the watch did not report it")
}

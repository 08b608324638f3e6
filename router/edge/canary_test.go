package edge_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	endpointservice "github.com/envoyproxy/go-control-plane/envoy/service/endpoint/v3"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

func TestAnEdgeWithoutATemplateChecksOnlyWhileItHasAnXDSClient(t *testing.T) {
	r := routertest.Start(t)
	cfg := config(t, r)
	cfg.XDS = "127.0.0.1:0"
	cfg.Registry = prometheus.NewRegistry()
	e, _ := run(t, cfg)
	wantUnchecked := func(want bool) {
		t.Helper()
		routertest.Eventually(t, true, func() bool { return r.State() != nil && r.State().GetChecks() != want })
	}
	wantUnchecked(true)
	conn, err := grpc.NewClient(e.Addresses().XDS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	stream, err := endpointservice.NewEndpointDiscoveryServiceClient(conn).StreamEndpoints(ctx)
	if err != nil {
		t.Fatal(err)
	}
	routertest.Eventually(t, nil, func() error {
		const name = "firebreak_edge_xds_streams"
		want := "# HELP " + name + " Open xDS streams.\n# TYPE " + name + " gauge\n" + name + " 1\n"
		return testutil.GatherAndCompare(cfg.Registry, strings.NewReader(want), name)
	})
	r.Ask()()
	if r.State().GetChecks() {
		t.Error("a client that has asked for nothing yet would report every row as untested")
	}
	if err := stream.Send(&discoveryv3.DiscoveryRequest{ResourceNames: []string{"web"}}); err != nil {
		t.Fatal(err)
	}
	wantUnchecked(false)
	disconnect()
	wantUnchecked(true)
}

func TestWithAHomeACheckWaitsOnlyForChangesOnTrial(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("api", routertest.Healthy("iad", "a", "10.0.0.1"))
	checks := make(chan context.Context)
	c, _ := r.Catalog(catalog.Config{Home: "iad", AllApps: true, Alive: func(ctx context.Context) error {
		select {
		case checks <- ctx:
		case <-ctx.Done():
		}
		return nil
	}})
	nextOf := func(app string) context.Context {
		for {
			if ctx := routertest.Receive(t, checks); slices.Contains(catalog.AppsOnTrial(ctx), app) {
				return ctx
			}
		}
	}
	nextOf("api")
	r.Sync()
	before := progress.Due(t.Context(), c)
	r.Set("web", routertest.Healthy("iad", "b", "10.0.0.2"))
	if due := progress.Due(nextOf("web"), c); due <= before {
		t.Errorf("a check of a new row waits for %d, and the row came after %d", due, before)
	}
	r.Set("far", routertest.Healthy("ams", "c", "10.1.0.1"))
	r.Sync()
	if due, all := progress.Due(nextOf("web"), c), progress.Due(t.Context(), c); due >= all {
		t.Errorf("the check waits for %d of %d changes", due, all)
	}
}

func TestARefusedForeignRowKeepsNoRowOfTheHomeOnTrial(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	apps := []string{"all", "here", "web"}
	for _, app := range apps {
		r.Set(app, routertest.Healthy("iad", "a", "10.0.0.1"))
	}
	var tried sync.Map // apps
	r.Catalog(catalog.Config{Home: "iad", AllApps: true, Alive: func(ctx context.Context) error {
		for _, app := range catalog.AppsOnTrial(ctx) {
			tried.Store(app, nil)
		}
		scope.Report(ctx, scope.Result{Refused: []scope.Topic{{App: "all"}, {Region: "iad", App: "here"}, {Region: "ams", App: "web"}}})
		return nil
	}})
	if answer := r.Try("web", "iad")(); len(answer.GetSurvived()) != 1 {
		t.Errorf("got %v", answer)
	}
	for _, app := range apps[:2] {
		tried.Delete(app)
		routertest.Eventually(t, true, func() bool { _, again := tried.Load(app); return again })
	}
}

func TestTheRowsOnTrialDoNotSufferFromAnOrderlyStop(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	cfg := config(t, r)
	cfg.Home = "iad"
	cfg.Apps = []string{"web"}
	cfg.XDS = "127.0.0.1:0"
	e, _ := run(t, cfg)
	routertest.Eventually(t, nil, e.Ready)
	p := pooltest.Connect(t, e.Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true})
	for check := p.NextCheck(); len(check.GetPools()) == 0; check = p.NextCheck() {
		p.Answer(check, "")
	}
	routertest.Eventually(t, true, func() bool { return r.State().GetChecks() })
	if err := p.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	routertest.Eventually(t, false, func() bool { return r.State().GetChecks() })
	p.Reconnect(e.Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true})
	check := p.NextCheck()
	if failure := r.Ask()(); len(check.GetPools()) != 1 || failure != "" || len(r.State().GetWithheld()) > 0 {
		t.Errorf("the next proxy gets the check %v, and the router the state %v", check, r.State())
	}
}

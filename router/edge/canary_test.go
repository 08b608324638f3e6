package edge_test

import (
	"context"
	"fmt"
	"testing"

	endpointservice "github.com/envoyproxy/go-control-plane/envoy/service/endpoint/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

func TestAnEdgeWithoutATemplateChecksOnlyWhileItHasAnXDSClient(t *testing.T) {
	r := routertest.StartScripted(t)
	cfg := config(t, r)
	cfg.XDS = "127.0.0.1:0"
	e, _ := run(t, cfg)
	stream := r.Accept()
	wantUnchecked := func(want bool) {
		t.Helper()
		if got := stream.Next().GetAnswer(); got == nil || got.GetUnchecked() != want {
			t.Fatalf("got %v, want unchecked %v", got, want)
		}
	}
	wantUnchecked(true)
	conn, err := grpc.NewClient(e.Addresses().XDS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	if _, err := endpointservice.NewEndpointDiscoveryServiceClient(conn).StreamEndpoints(ctx); err != nil {
		t.Fatal(err)
	}
	wantUnchecked(false)
	disconnect()
	wantUnchecked(true)
}

func TestWithAHomeACheckWaitsOnlyForChangesOnTrial(t *testing.T) {
	r := routertest.StartScripted(t)
	checks := make(chan context.Context, 1)
	c, _ := r.Catalog(catalog.Config{Home: "iad", Failover: []string{"fra"}, Alive: func(ctx context.Context) error {
		checks <- ctx
		return nil
	}})
	c.Watch("web")
	stream := r.Accept()
	if h := stream.Hello; h.GetHome() != "iad" || len(h.GetFailover().GetRegions()) != 1 {
		t.Errorf("hello: %v", h)
	}
	for i, step := range []struct{ onTrial, waits bool }{{false, true}, {false, false}, {true, true}} { // the first check waits for all
		before := progress.Due(t.Context(), c)
		m := routertest.Healthy("fra", fmt.Sprint("m", i), "10.0.0.1")
		change := &routerv1.WatchResponse{App: "web", Region: "fra", OnTrial: step.onTrial, Event: &routerv1.WatchResponse_Machine{Machine: m.Machine}}
		stream.Send(change, routertest.BatchEnd(uint64(i+1)))
		if waits := progress.Due(routertest.Receive(t, checks), c) > before; waits != step.waits {
			t.Errorf("check %d: waits is %v", i+1, waits)
		}
		stream.Next()
	}
}

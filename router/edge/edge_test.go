package edge_test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	endpointservice "github.com/envoyproxy/go-control-plane/envoy/service/endpoint/v3"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/dev/loopback"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func config(t *testing.T, r *routertest.Router) edge.Config {
	return edge.Config{
		Identity: r.Client, Routers: []string{r.Addr}, Data: t.TempDir(),
		DNS: netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "test", DNSRate: 1 << 30,
	}
}

func run(t *testing.T, cfg edge.Config) (_ *edge.Edge, stop func()) {
	t.Helper()
	e, err := edge.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return e, routertest.Run(t, e.Run)
}

// resolver returns a function that asks an edge for the address of the app web.
func resolver(e *edge.Edge) func() string {
	return func() string {
		reply, _, err := (&dns.Client{Timeout: time.Minute}).Exchange(new(dns.Msg).SetQuestion("web.test.", dns.TypeA), e.Addresses().DNS)
		if err != nil || len(reply.Answer) != 1 {
			return "none"
		}
		return reply.Answer[0].(*dns.A).A.String()
	}
}

func TestAnAppThatWasAskedForIsKeptOverRestarts(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	cfg := config(t, r)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	e, stop := run(t, cfg)
	routertest.Eventually(t, "10.0.0.1", resolver(e))
	stop()

	r.Set("web", routertest.Healthy("iad", "b", "10.0.0.2"))
	_, stop = run(t, cfg) // nobody asks this one, and it follows the app all the same
	routertest.Eventually(t, true, func() bool {
		saved, _ := os.ReadFile(filepath.Join(cfg.Data, "catalog.last-good"))
		return strings.Contains(string(saved), "10.0.0.2")
	})
	stop()

	r.Stop()
	e, _ = run(t, cfg)
	if got := resolver(e)(); got != "10.0.0.2" || e.Ready() != nil {
		t.Errorf("without a router: %s, %v", got, e.Ready())
	}
}

func TestAnEdgeThatKnowsNothingIsNotReadyAndLeavesTheFileAlone(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	r.Stop()
	cfg := config(t, r)
	from, to := filepath.Join(cfg.Data, "from"), filepath.Join(cfg.Data, "to")
	if err := errors.Join(os.WriteFile(from, []byte("{{apps}}"), 0o600), os.WriteFile(to, []byte("old"), 0o600)); err != nil {
		t.Fatal(err)
	}
	cfg.Apps, cfg.Templates = []string{"*"}, []template.Spec{{From: from, To: to}}
	e, _ := run(t, cfg)
	if got := resolver(e)(); got != "none" {
		t.Errorf("answer %s", got)
	}
	routertest.Eventually(t, true, func() bool { return strings.Contains(fmt.Sprint(e.Ready()), r.Addr) })
	if text, _ := os.ReadFile(to); string(text) != "old" || e.Ready() == nil || !strings.Contains(e.Ready().Error(), r.Addr) {
		t.Errorf("file %q; ready: %v", text, e.Ready())
	}
}

func TestTheRouterHearsWhetherTheEdgeIsReady(t *testing.T) {
	r := routertest.Start(t)
	r.Mute("web")
	cfg := config(t, r)
	cfg.Apps = []string{"web"}
	run(t, cfg)
	routertest.Eventually(t, true, func() bool { return r.Report().GetNotReady() })
	r.Mute("")
	routertest.Eventually(t, false, func() bool { return r.Report().GetNotReady() })
}

func TestTheRouterHearsOfAnUndoneEdit(t *testing.T) {
	t.Parallel()
	r := routertest.Start(t)
	cfg := config(t, r)
	from := filepath.Join(cfg.Data, "from")
	to := filepath.Join(cfg.Data, "to")
	if err := os.WriteFile(from, []byte("generated"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Templates = []template.Spec{{From: from, To: to}}
	e, _ := run(t, cfg)
	routertest.Eventually(t, nil, e.Ready)
	if err := os.WriteFile(to, []byte("edited"), 0o600); err != nil {
		t.Fatal(err)
	}
	routertest.Eventually(t, true, func() bool { return strings.Contains(fmt.Sprint(r.Report().GetFacts().GetWarnings()), "edit-undone") })
}

func TestAFailedStartLeavesNoListener(t *testing.T) {
	r := routertest.Start(t)
	cfg := config(t, r)
	free, err := loopback.Free()
	if err != nil {
		t.Fatal(err)
	}
	cfg.DNS, cfg.XDS = netip.MustParseAddrPort(free), r.Addr
	if _, err := edge.New(cfg); err == nil || !strings.Contains(err.Error(), "xDS") {
		t.Fatal(err)
	}
	cfg.XDS = ""
	run(t, cfg)
}

func TestTheRouterHearsOfAFailedReload(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	cfg := config(t, r)
	from, to := filepath.Join(cfg.Data, "from"), filepath.Join(cfg.Data, "to")
	if err := os.WriteFile(from, []byte(`{{endpoints "web"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Templates = []template.Spec{{From: from, To: to, Reload: "mkdir " + to + ".once"}} // only the first reload works
	e, _ := run(t, cfg)
	routertest.Eventually(t, nil, e.Ready)
	if hello := r.Hello(); !hello.GetCheck().GetChecks() || hello.GetCheck().GetWithinMs() != 5000 {
		t.Errorf("hello: %v", hello)
	}
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.66"))
	routertest.Eventually(t, true, func() bool { return strings.HasPrefix(r.State().GetFailure(), "to: reload") })
}

func TestTheRouterHearsOfTheRefusalOfAnXDSClient(t *testing.T) {
	r := routertest.Start(t)
	r.Set("web", routertest.Healthy("iad", "a", "10.0.0.1"))
	cfg := config(t, r)
	cfg.XDS = "127.0.0.1:0"
	e, _ := run(t, cfg)
	conn, err := grpc.NewClient(e.Addresses().XDS, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := endpointservice.NewEndpointDiscoveryServiceClient(conn).StreamEndpoints(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	req := &discoveryv3.DiscoveryRequest{ResourceNames: []string{"web"}}
	sendErr := stream.Send(req)
	resp, err := stream.Recv()
	req.ResponseNonce, req.ErrorDetail = resp.GetNonce(), status.New(codes.InvalidArgument, "no thanks").Proto()
	if err := errors.Join(sendErr, err, stream.Send(req)); err != nil {
		t.Fatal(err)
	}
	routertest.Eventually(t, true, func() bool { return strings.HasSuffix(r.State().GetFailure(), "no thanks") })
}

func TestTheReportHasFactsAndSaysWhetherTheEdgeIsPermanent(t *testing.T) {
	for _, shortLived := range []bool{false, true} {
		r := routertest.Start(t)
		cfg := config(t, r)
		cfg.ShortLived, cfg.Metrics = shortLived, "127.0.0.1:0"
		e, stop := run(t, cfg)
		routertest.Eventually(t, true, func() bool { return r.Report() != nil && r.Report().GetMapAgeMs() == 0 })
		if got := r.Report(); got.GetPermanent() == shortLived || got.GetFacts().GetDisk().GetPath() != cfg.Data || got.GetMetrics() != e.Addresses().Metrics {
			t.Errorf("short-lived is %v: %v", shortLived, got)
		}
		stop()
	}
}

package edge_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

func TestANewEdgeServesItsHomeWithoutARouter(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	node := f.Node("iad", "w1", nil)
	conn, err := rpc.DialSocket(node.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	publish := func(app string) {
		m := &regionv1.Machine{Id: app, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED, Addresses: []string{"192.0.2.1"}}
		fleettest.Eventually(t, "the node takes "+app, func() bool {
			_, err := regionv1.NewRegionServiceClient(conn).Publish(t.Context(), &regionv1.PublishRequest{Machines: []*regionv1.Machine{m}})
			return err == nil
		})
	}
	from := filepath.Join(f.Dir, "from")
	fresh := filepath.Join(f.Dir, "fresh")
	older := filepath.Join(f.Dir, "older")
	if err := errors.Join(os.WriteFile(from, []byte("{{apps}}"), 0o600), os.WriteFile(older, []byte("[abroad]"), 0o600)); err != nil {
		t.Fatal(err)
	}
	content := func(path string) func() string {
		return func() string {
			text, _ := os.ReadFile(path)
			return string(text)
		}
	}
	publish("api")
	begun := time.Now()
	e, _ := run(t, edge.Config{
		Identity: f.Source(identity.ID{Role: identity.Client, Name: "e1"}), Routers: []string{fleettest.Nowhere(t)},
		Home: "iad", HomeNodes: []string{node.GRPC}, Apps: []string{"*"}, Admin: "127.0.0.1:0",
		Templates: []template.Spec{{From: from, To: fresh}, {From: from, To: older}},
		DNS:       netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "test", DNSRate: 1 << 30,
	})
	routertest.Eventually(t, "[api]", content(fresh))
	t.Logf("the first file took %v", time.Since(begun))
	publish("web")
	routertest.Eventually(t, "[api web]", content(fresh))
	routertest.Eventually(t, "192.0.2.1", resolver(e))
	routertest.Eventually(t, "[api web]", content(older))
	if took := time.Since(begun); took < 10*time.Second { // a stall only lengthens it
		t.Errorf("the older file was replaced after %v", took)
	}
	for path, want := range map[string]string{"/readyz": "ready\nNo router answers, so only the machines of the home region iad are current", "/metrics": "firebreak_catalog_direct 1"} {
		awaitAdmin(t, e, path, want)
	}
}

func TestReadyzSaysThatNoNodeOfTheHomeAnswers(t *testing.T) {
	cfg := config(t, routertest.Start(t))
	cfg.Admin = "127.0.0.1:0"
	cfg.Home = "iad"
	cfg.HomeNodes = []string{fleettest.Nowhere(t)}
	e, _ := run(t, cfg)
	awaitAdmin(t, e, "/readyz", "ready\nNo node of the home region iad answers")
}

func TestReadyzSaysThatNoNodeOfTheHomeIsReady(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	node := f.Node("iad", "w1", func(cfg *region.Config) { cfg.Seeds = []string{fleettest.Nowhere(t)} }) // it waits for that peer
	e, _ := run(t, edge.Config{
		Identity: f.Source(identity.ID{Role: identity.Client, Name: "e1"}), Routers: []string{fleettest.Nowhere(t)},
		Home: "iad", HomeNodes: []string{node.GRPC}, Admin: "127.0.0.1:0",
		DNS: netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "test", DNSRate: 1 << 30,
	})
	awaitAdmin(t, e, "/readyz", "No ready node of the home region iad answers")
}

func TestAnEdgeThatStillAwaitsItsFirstRouterRaisesNoAlarmAtOnce(t *testing.T) {
	t.Parallel()
	cfg := config(t, routertest.StartScripted(t))
	cfg.Admin = "127.0.0.1:0"
	begun := time.Now()
	e, _ := run(t, cfg)
	awaitAdmin(t, e, "/metrics", "\nfirebreak_edge_alarms 1\n")
	if took := time.Since(begun); took < patience.Alarm { // a stall only lengthens it
		t.Errorf("the alarm came after %v", took)
	}
}

func TestReadyzBlamesNoRouterBeforeAnAttemptHasFailed(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	node := f.Node("iad", "w1", nil)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	begun := time.Now()
	e, _ := run(t, edge.Config{
		Identity: f.Source(identity.ID{Role: identity.Client, Name: "e1"}), Routers: []string{silent.Addr().String()},
		Home: "iad", HomeNodes: []string{node.GRPC}, Admin: "127.0.0.1:0",
		DNS: netip.MustParseAddrPort("127.0.0.1:0"), DNSDomain: "test", DNSRate: 1 << 30,
	})
	awaitAdmin(t, e, "/readyz", "ready\nNo router answers")
	if took := time.Since(begun); took < patience.RouterPong { // a stall only lengthens it
		t.Errorf("the remark came after %v", took)
	}
}

// awaitAdmin waits until a page of the admin port contains a text.
func awaitAdmin(t *testing.T, e *edge.Edge, path, want string) {
	t.Helper()
	fleettest.Eventually(t, want, func() bool {
		resp, err := http.Get("http://" + e.Addresses().Admin + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(text), want)
	})
}

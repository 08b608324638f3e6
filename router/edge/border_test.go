package edge_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/edge"
	"github.com/firebreak-dev/firebreak/router/edge/template"
)

// border is a real fleet with the regions iad and ams. Each has one node, and an edge of the region's name.
type border struct {
	*fleettest.Fleet
	t      *testing.T
	router routerv1.RouterServiceClient
	nodes  map[string]fleettest.Node
	edges  map[string]*edge.Edge
}

func machine(app, id string, port uint32) *regionv1.Machine {
	return &regionv1.Machine{
		Id: id, App: app, State: regionv1.MachineState_MACHINE_STATE_STARTED,
		Addresses: []string{"10.0.0.1"}, Services: []*regionv1.Service{{Name: "http", Port: port}},
	}
}

var (
	good = machine("shop", "good", 80)
	bad  = machine("shop", "bad", 666)
)

const onlyGood = "10.0.0.1:80"

// newBorder returns a fleet without machines.
func newBorder(t *testing.T, change func(*edge.Config)) *border {
	b := &border{Fleet: fleettest.New(t), t: t, nodes: map[string]fleettest.Node{}, edges: map[string]*edge.Edge{}}
	global, _ := b.Global("g1")
	router, _ := b.Router("r1", global.GRPC)
	b.router = b.RouterClient(router)
	for _, name := range []string{"iad", "ams"} {
		b.nodes[name] = b.Node(name, name+"-1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
		b.Reconcile(b.nodes[name])
		cfg := edge.Config{
			Identity: b.Source(identity.ID{Role: identity.Client, Name: name}), Routers: []string{router},
			Home: name, HomeNodes: []string{b.nodes[name].GRPC}, XDS: "127.0.0.1:0", Apps: []string{"*"},
		}
		change(&cfg)
		b.edges[name], _ = run(t, cfg)
	}
	return b
}

// awaitShop waits until an edge gives a new client that pool of shop.
func (b *border) awaitShop(home, want string) {
	b.t.Helper()
	routertest.Eventually(b.t, want, func() string {
		p := pooltest.Connect(b.t, b.edges[home].Addresses().XDS, &poolv1.WatchPoolsRequest{AddPools: []string{"shop"}})
		defer p.Disconnect()
		p.Next()
		return p.Pools["shop"].String()
	})
}

func (b *border) canaries() *routerv1.ListCanariesResponse {
	list, _ := b.router.ListCanaries(b.t.Context(), &routerv1.ListCanariesRequest{}) // the callers ask again
	return list
}

// startGood waits for both canaries, and then lets iad run the machine good until it has survived there.
func (b *border) startGood() {
	b.t.Helper()
	routertest.Eventually(b.t, 2, func() int {
		return len(slices.DeleteFunc(b.canaries().GetCanaries(), func(c *routerv1.Canary) bool { return !c.GetChecks() }))
	})
	b.Reconcile(b.nodes["iad"], good)
	b.awaitShop("ams", onlyGood)
	conn, err := rpc.DialSocket(b.nodes["iad"].Socket)
	if err != nil {
		b.t.Fatal(err)
	}
	defer conn.Close()
	question := &regionv1.AskEdgesRequest{Question: &regionv1.EdgeQuestion{App: "shop", Worker: "iad-1", Ids: []string{"good"}}}
	fleettest.Eventually(b.t, "iad serves good", func() bool {
		resp, _ := regionv1.NewRegionServiceClient(conn).AskEdges(b.t.Context(), question)
		return slices.ContainsFunc(resp.GetAnswers(), (*regionv1.EdgeAnswer).GetDone)
	})
}

// awaitHold waits until the router holds the machine bad, which only the proxy of iad has got.
func (b *border) awaitHold() {
	b.t.Helper()
	routertest.Eventually(b.t, "bad [iad]", func() (text string) {
		for _, h := range b.canaries().GetHolds() {
			text += fmt.Sprint(h.GetMachine(), " ", h.GetProxies())
		}
		return text
	})
}

// What the machine bad does to a proxy.
const (
	hangsInUse        = "a hang when it is used"
	crashesAtLoad     = "a crash when it is loaded"
	crashesAfterCheck = "a crash after the answer"
)

// proxy runs a canary that has had no request yet, and so has named no pool. The channel is closed once the machine
// bad has harmed it.
func (b *border) proxy(home, harm string) <-chan struct{} {
	p := pooltest.Connect(b.t, b.edges[home].Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true})
	harmed := make(chan struct{})
	go func() {
		var badPool string
		for msg, err := p.Stream.Recv(); err == nil; msg, err = p.Stream.Recv() {
			for _, pool := range msg.GetPools() {
				if slices.ContainsFunc(pool.GetEndpoints(), func(e *poolv1.Endpoint) bool { return e.GetMachine() == "bad" }) {
					badPool = pool.GetName()
				}
			}
			check := msg.GetCheck()
			isHarmed := slices.Contains(check.GetPools(), badPool) || badPool != "" && harm == crashesAtLoad
			if check != nil && (!isHarmed || harm == crashesAfterCheck) {
				_ = p.Stream.Send(&poolv1.WatchPoolsRequest{Answer: &poolv1.Answer{Check: check.GetId()}}) // Recv reports a broken stream
			}
			if isHarmed {
				if harm != hangsInUse {
					p.Disconnect()
				}
				close(harmed)
				return
			}
		}
	}()
	return harmed
}

func (b *border) wantSpared(harmed <-chan struct{}) {
	b.t.Helper()
	b.awaitShop("ams", onlyGood)
	select {
	case <-harmed:
		b.t.Error("the row has harmed the proxy of ams")
	default:
	}
}

func TestARowThatHangsProxiesWhichAskForPoolsLateStaysInItsRegion(t *testing.T) {
	for _, app := range []string{"*", "other"} {
		t.Run("apps="+app, func(t *testing.T) {
			t.Parallel()
			b := newBorder(t, func(cfg *edge.Config) { cfg.Apps = []string{app} })
			atHome := b.proxy("iad", hangsInUse)
			abroad := b.proxy("ams", hangsInUse)
			b.startGood()

			b.Reconcile(b.nodes["iad"], good, bad)
			routertest.Receive(t, atHome)
			b.awaitHold()
			b.wantSpared(abroad)
		})
	}
}

func TestAnEdgeWithholdsARowThatHasCrashedItsProxy(t *testing.T) {
	for _, harm := range []string{crashesAtLoad, crashesAfterCheck} {
		t.Run(harm, func(t *testing.T) {
			t.Parallel()
			b := newBorder(t, func(*edge.Config) {})
			atHome := b.proxy("iad", harm)
			abroad := b.proxy("ams", harm)
			b.startGood()

			b.Reconcile(b.nodes["iad"], good, bad)
			routertest.Receive(t, atHome)
			b.awaitShop("iad", onlyGood)
			routertest.Receive(t, b.proxy("iad", harm)) // the second try
			b.awaitShop("iad", onlyGood)

			b.proxy("iad", harm)
			b.Reconcile(b.nodes["iad"], machine("shop", "next", 81), bad)
			b.awaitShop("iad", "10.0.0.1:81")
			b.awaitShop("ams", "10.0.0.1:81")
			b.Reconcile(b.nodes["iad"], good, bad)
			b.awaitHold()
			b.wantSpared(abroad)
		})
	}
}

func TestAnEdgeWithholdsARowThatCrashesItsProxyAtTheStart(t *testing.T) {
	t.Parallel()
	b := newBorder(t, func(*edge.Config) {})
	b.Reconcile(b.nodes["iad"], bad)
	b.awaitShop("iad", "10.0.0.1:666")
	routertest.Receive(t, b.proxy("iad", crashesAtLoad))
	b.awaitShop("iad", "")
}

func TestAReleasedRowThatTemplatesRefuseStopsNothingElse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	from := filepath.Join(dir, "from")
	if err := os.WriteFile(from, []byte(`{{range apps}}{{range endpoints .}}{{.Port}};{{end}}{{end}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := newBorder(t, func(cfg *edge.Config) {
		cfg.Templates = []template.Spec{{From: from, To: filepath.Join(dir, cfg.Home), Check: "! grep -q 666 {}"}}
		cfg.Admin = "127.0.0.1:0"
	})
	awaitFiles := func(want string) {
		t.Helper()
		for home := range b.edges {
			routertest.Eventually(t, want, func() string {
				text, _ := os.ReadFile(filepath.Join(dir, home))
				return string(text)
			})
		}
	}
	b.startGood()
	awaitFiles("80;")

	b.Reconcile(b.nodes["iad"], good, bad)
	b.awaitHold()
	b.awaitShop("ams", onlyGood)
	if _, err := b.router.ReleaseHold(t.Context(), &routerv1.ReleaseHoldRequest{Region: "iad", Worker: "iad-1", Machine: "bad"}); err != nil {
		t.Fatal(err)
	}
	awaitAdmin(t, b.edges["ams"], "/readyz", "machine iad/iad-1/bad of app shop")

	b.Reconcile(b.nodes["iad"], good, bad, machine("api", "a", 81))
	abroad := machine("web", "w", 82)
	abroad.Addresses = []string{"10.1.0.1"}
	b.Reconcile(b.nodes["ams"], abroad)
	awaitFiles("81;80;82;")
	if list := b.canaries(); strings.Contains(list.String(), "failed") {
		t.Errorf("canaries: %v", list)
	}
}

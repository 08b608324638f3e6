//go:build idle

package edge_test

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/pooltest"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// crashOn answers the checks of a proxy until a machine of that id crashes it, or its stream ends.
func crashOn(id string, p *pooltest.Proxy, crashes *atomic.Int32) {
	for {
		msg, err := p.Stream.Recv()
		if err != nil {
			return
		}
		for _, pool := range msg.GetPools() {
			if slices.ContainsFunc(pool.GetEndpoints(), func(e *poolv1.Endpoint) bool { return e.GetMachine() == id }) {
				crashes.Add(1)
				p.Disconnect()
			}
		}
		if check := msg.GetCheck(); check != nil {
			_ = p.Stream.Send(&poolv1.WatchPoolsRequest{Answer: &poolv1.Answer{Check: check.GetId()}}) // Recv reports a broken stream
		}
	}
}

// TestARowThatCrashesOneOfTwoProxiesSparesTheOther needs verdicts within a second, so a busy machine can fail it.
func TestARowThatCrashesOneOfTwoProxiesSparesTheOther(t *testing.T) {
	f := fleettest.New(t)
	global, _ := f.Global("g1")
	node := f.Node("iad", "w1", func(c *region.Config) { c.Globals = []string{global.GRPC} })
	machine := func(id string, port uint32) *regionv1.Machine {
		return &regionv1.Machine{
			Id: id, App: "web", State: regionv1.MachineState_MACHINE_STATE_STARTED,
			Addresses: []string{"192.0.2.1"}, Services: []*regionv1.Service{{Name: "http", Port: port}},
		}
	}
	f.Reconcile(node, machine("good", 80))
	router, _ := f.Router("r1", global.GRPC)
	var crashes atomic.Int32
	var edges []string
	for _, name := range []string{"e1", "e2"} {
		e, _ := run(t, edge.Config{
			Identity: f.Source(identity.ID{Role: identity.Client, Name: name}), Routers: []string{router},
			Home: "iad", HomeNodes: []string{node.GRPC}, XDS: "127.0.0.1:0", Apps: []string{"*"},
		})
		edges = append(edges, e.Addresses().XDS)
		for range 2 { // processes
			p := pooltest.Connect(t, e.Addresses().XDS, &poolv1.WatchPoolsRequest{Canary: true, AddPools: []string{"web"}})
			go crashOn("bad", p, &crashes)
		}
	}
	canaries := func() *routerv1.ListCanariesResponse {
		list, _ := f.RouterClient(router).ListCanaries(t.Context(), &routerv1.ListCanariesRequest{})
		return list
	}
	fleettest.Eventually(t, "two canaries", func() bool {
		resp, _ := f.RouterClient(router).Lookup(t.Context(), &routerv1.LookupRequest{App: "web", Home: "iad"})
		working := slices.DeleteFunc(canaries().GetCanaries(), func(c *routerv1.Canary) bool { return !c.GetChecks() || c.GetAnswerTimeUs() == 0 })
		return len(working) == 2 && len(resp.GetPool().GetEndpoints()) == 1
	})

	f.Reconcile(node, machine("good", 80), machine("bad", 81))
	fleettest.Eventually(t, "a hold", func() bool { return len(canaries().GetHolds()) > 0 || crashes.Load() > 2 })
	if n := crashes.Load(); n != 2 {
		t.Fatalf("%d processes have crashed, want the two of one edge", n)
	}
	for _, address := range edges { // so a proxy that restarts can serve
		p := pooltest.Connect(t, address, &poolv1.WatchPoolsRequest{AddPools: []string{"web"}})
		if p.Next(); p.Pools["web"].String() != "192.0.2.1:80" {
			t.Errorf("an edge has the pool %v", p.Pools["web"])
		}
	}
}

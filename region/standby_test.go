package region_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminv1 "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// connect returns a connection to any server of the fleet.
func (c *cluster) connect(address string, as identity.ID) *grpc.ClientConn {
	c.t.Helper()
	conn, err := rpc.Dial(address, c.identity(as), func(identity.ID) error { return nil })
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close() })
	return conn
}

func (n *node) evictAs(caller identity.ID, worker string) codes.Code {
	admin := adminv1.NewAdminServiceClient(n.connect(n.addr.GRPC, caller))
	_, err := admin.EvictWorker(minute(n.t), &adminv1.EvictWorkerRequest{Worker: worker})
	return status.Code(err)
}

func nodeID(name string) identity.ID {
	return identity.ID{Role: identity.Node, Region: "iad", Name: name}
}

// w1 to w3 are gateways. All nodes learn of the global node only after their start.
func TestAStandbyTakesOverFromAnEvictedGateway(t *testing.T) {
	t.Parallel()
	c, f := newCluster(t), fleettest.New(t)
	c.ca = f.CA
	global, _ := f.Global("g1")
	address, _ := f.Router("r1", global.GRPC)
	router := routerv1.NewRouterServiceClient(c.connect(address, identity.ID{Role: identity.Client, Name: "e1" + identity.ReaderSuffix}))
	var globals atomic.Value
	globals.Store([]string(nil))
	start := func(name string) *node {
		cfg := c.config(name)
		cfg.Gateway, cfg.Standby = name <= "w3", name > "w3"
		cfg.LearnedGlobals = func() ([]string, <-chan struct{}) { return globals.Load().([]string), nil }
		n := c.startWith(name, cfg)
		c.seeds = append(c.seeds, n.addr.Gossip)
		return n
	}
	w1, w2, w3, w4, w5 := start("w1"), start("w2"), start("w3"), start("w4"), start("w5")
	c.together()
	w5.publish(mach("m1", "web"))
	globals.Store([]string{global.GRPC})
	hasApps := func(n uint64) func() bool { // a lookup would also find an app that the region has not reported
		return func() bool {
			list, _ := router.ListRegions(minute(t), &routerv1.ListRegionsRequest{})
			return len(list.GetRegions()) == 1 && list.GetRegions()[0].GetApps() == n
		}
	}
	eventually(t, "the router finds the region", hasApps(1))

	w1.stop()
	if got := w2.evictAs(nodeID("w3"), "w1"); got != codes.PermissionDenied {
		t.Errorf("w3 evicts w1: %v", got)
	}
	eventually(t, "w1 evicts itself", func() bool { return w2.evictAs(nodeID("w1"), "w1") == codes.OK })
	gateways := func() string {
		rows, _, _ := w5.query("SELECT worker FROM fleet_workers WHERE gateway != '' ORDER BY worker")
		return strings.Join(slices.Concat(rows...), " ")
	}
	eventually(t, "w4 takes over", func() bool { return gateways() == "w2 w3 w4" && w4.status().GetGateway() })
	eventually(t, "the router knows it", func() bool {
		list, _ := router.ListRegions(minute(t), &routerv1.ListRegionsRequest{})
		return len(list.GetRegions()) == 1 && slices.Contains(list.GetRegions()[0].GetGateways(), w4.addr.GRPC)
	})

	w4.stop()
	w4 = start("w4")
	eventually(t, "w4 is a gateway after a restart", func() bool { return w4.status().GetGateway() && w4.status().GetFit() })

	w2.stop()
	w3.stop()
	w5.publish(mach("m2", "db"))
	eventually(t, "w4 reports", hasApps(2))
	eventually(t, "the router asks w4", func() bool {
		rows, err := router.Query(minute(t), &routerv1.QueryRequest{Sql: "SELECT id FROM fleet_machines"})
		for err == nil {
			var part *routerv1.QueryResponse
			if part, err = rows.Recv(); len(part.GetRows()) > 0 {
				return true
			}
		}
		return false
	})
}

func TestARevokedNodeThatRunsCanBeEvicted(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var sources []*identity.Source
	for _, name := range []string{"w1", "w2", "w3"} {
		cfg := c.config(name)
		cfg.Gateway = true // so that its peers know its gRPC address
		sources, c.seeds = append(sources, cfg.Identity), append(c.seeds, c.startWith(name, cfg).addr.Gossip)
	}
	c.together()
	for _, s := range sources[:2] {
		s.SetRevoked(map[identity.Holder]bool{sources[2].Holder(): true})
	}
	operator := identity.ID{Role: identity.Operator, Name: "me"}
	eventually(t, "w3 is evicted", func() bool { return c.nodes["w1"].evictAs(operator, "w3") == codes.OK })
}

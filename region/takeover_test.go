//go:build integration

package region_test

import (
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// standbys is a region of standbys below a global node and a router.
type standbys struct {
	*cluster
	global string
	router routerv1.RouterServiceClient
}

func newStandbys(t *testing.T) *standbys {
	if testing.Short() {
		t.Skip("waits for the turns of gateways")
	}
	t.Parallel()
	c := newCluster(t)
	f := fleettest.New(t)
	c.ca = f.CA
	global, _ := f.Global("g1")
	address, _ := f.Router("r1", global.GRPC)
	conn := c.connect(address, identity.ID{Role: identity.Client, Name: "e1" + identity.ReaderSuffix})
	return &standbys{cluster: c, global: global.GRPC, router: routerv1.NewRouterServiceClient(conn)}
}

func (s *standbys) add(names ...string) (nodes []*node) {
	for _, name := range names {
		cfg := s.config(name)
		cfg.Standby = true
		cfg.Globals = []string{s.global}
		n := s.startWith(name, cfg)
		s.seeds = append(s.seeds, n.addr.Gossip)
		nodes = append(nodes, n)
	}
	return nodes
}

// listed returns the region's gateways at the router.
func (s *standbys) listed() (addresses []string) {
	list, _ := s.router.ListRegions(minute(s.t), &routerv1.ListRegionsRequest{})
	for _, r := range list.GetRegions() {
		addresses = append(addresses, r.GetGateways()...)
	}
	return addresses
}

func (s *standbys) waitListed(nodes ...*node) {
	s.t.Helper()
	for _, n := range nodes {
		eventually(s.t, "the router lists "+n.name, func() bool { return slices.Contains(s.listed(), n.addr.GRPC) })
	}
}

// machines returns how many machines the router's query finds.
func (s *standbys) machines() (n int) {
	rows, err := s.router.Query(minute(s.t), &routerv1.QueryRequest{Sql: "SELECT id FROM fleet_machines"})
	for err == nil {
		var part *routerv1.QueryResponse
		part, err = rows.Recv()
		n += len(part.GetRows())
	}
	return n
}

// The survivor restarts, so it has not been ready since its start, and has never met the gateways.
func TestTheLastNodeTakesOverFromDeadGateways(t *testing.T) {
	s := newStandbys(t)
	first := s.add("w1", "w2", "w3")
	s.waitListed(first...)
	last := s.add("w4")[0]
	s.together()
	last.publish(mach("m1", "web"))
	for _, n := range append(first, last) {
		n.stop()
	}
	last = s.add("w4")[0]
	eventually(t, "w4 takes over", func() bool { return last.status().GetGateway() })
	s.waitListed(last)
	eventually(t, "the router asks w4", func() bool { return s.machines() == 1 })
}

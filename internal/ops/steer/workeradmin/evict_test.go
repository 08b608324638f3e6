package workeradmin_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/internal/serve/killswitch"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// gateway is a node of region iad that knows some members.
type gateway struct {
	regionpb.UnimplementedRegionServiceServer
	name    string
	members []*regionpb.Member
}

func (g *gateway) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Region: "iad", Node: g.name, Members: g.members}, nil
}

type router struct {
	routerpb.UnimplementedRouterServiceServer
	regions   []*routerpb.RegionInfo
	processes []*routerpb.Process
}

func (r *router) ListRegions(context.Context, *routerpb.ListRegionsRequest) (*routerpb.ListRegionsResponse, error) {
	return &routerpb.ListRegionsResponse{Regions: r.regions}, nil
}

func (r *router) Fleet(context.Context, *routerpb.FleetRequest) (*routerpb.FleetResponse, error) {
	return &routerpb.FleetResponse{Processes: r.processes}, nil
}

// serveEvicting starts iad/w3, which evicts only its first member.
func serveEvicting(t *testing.T, f *fleettest.Fleet, members ...*regionpb.Member) (address string) {
	switches, err := killswitch.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	evict := func(_ context.Context, name, _ string, _ bool) (uint64, int, error) {
		if name != members[0].GetNode() {
			return 0, 0, fmt.Errorf("%w: its node runs", adminport.ErrInUse)
		}
		return 7, 3, nil
	}
	return f.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: "w3"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, &gateway{name: "w3", members: members})
		adminpb.RegisterAdminServiceServer(s, adminport.NewService(adminport.Info{}, switches).WithWorkers(evict))
	})
}

func clientOf(f *fleettest.Fleet, r *router) *client.Client {
	return f.Client(identity.Operator, client.Settings{Router: []string{f.ServeRouter(r)}})
}

func TestEvictAsksTheOneRegionThatMissesTheWorker(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	dead := &regionpb.Member{Node: "w2", State: "dead"}
	iad := serveEvicting(t, f, dead, &regionpb.Member{Node: "w1", State: "alive"})
	other := f.ServeRegion(&gateway{name: "a1", members: []*regionpb.Member{{Node: "w2", State: "alive"}}})
	twin := f.ServeRegion(&gateway{name: "a1", members: []*regionpb.Member{dead}})
	for _, tt := range []struct {
		name, worker string
		ams          string // address of a gateway in another region
		code         int
	}{
		{"the region that misses it", "w2", other, exit.Complete},
		{"one that runs", "w1", other, exit.Failed},
		{"the one that is asked", "w3", other, exit.Failed},
		{"one that nobody knows", "w9", other, exit.NotFound},
		{"two regions miss it", "w2", twin, exit.Usage},
		{"one of them is named", "iad/w2", twin, exit.Complete},
		{"a region is down", "w2", fleettest.Nowhere(t), exit.Usage},
		{"only the region that is down may know it", "w9", fleettest.Nowhere(t), exit.Partial},
	} {
		c := clientOf(f, &router{regions: []*routerpb.RegionInfo{
			{Region: "iad", Gateways: []string{iad}}, {Region: "ams", Gateways: []string{tt.ams}},
		}})
		if _, err := workeradmin.Evict(t.Context(), c, tt.worker, false); exit.Code(err) != tt.code {
			t.Errorf("%s: got %v, want exit code %d", tt.name, err, tt.code)
		}
	}
	c := f.Client(identity.Operator, client.Settings{Node: iad})
	for name, code := range map[string]int{"iad/w2": exit.Complete, "ams/w2": exit.Usage} {
		if _, err := workeradmin.Evict(t.Context(), c, name, false); exit.Code(err) != code {
			t.Errorf("%s at a node of iad: got %v, want exit code %d", name, err, code)
		}
	}
}

func TestEvictDialsTheAddressThatTheRouterKnows(t *testing.T) {
	t.Parallel()
	f := fleettest.New(t)
	iad := serveEvicting(t, f, &regionpb.Member{Node: "w1", State: "dead", Address: "192.0.2.11:7400"})
	var revoked bool
	evict := func(address string) (workeradmin.Evicted, error) {
		return workeradmin.Evict(t.Context(), clientOf(f, &router{
			regions:   []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{iad}}},
			processes: []*routerpb.Process{{Role: "region", Region: "iad", Name: "w1", Address: address, Revoked: revoked}},
		}), "w1", false)
	}
	_, err := evict(f.ServeRegion(&gateway{name: "w1"}))
	const want = "cannot reach any peer; check its UDP port 192.0.2.11:7400, or stop it first"
	if exit.Code(err) != exit.Failed || !strings.Contains(err.Error(), want) {
		t.Errorf("it answers: %v", err)
	}
	revoked = true
	if _, err := evict(f.ServeRegion(&gateway{name: "w1"})); err != nil {
		t.Errorf("it answers with a revoked certificate: %v", err)
	}
	revoked = false
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	for name, address := range map[string]string{
		"another node has its address": iad,
		"nothing listens":              fleettest.Nowhere(t),
		"its host is silent":           mute.Addr().String(),
	} {
		if got, err := evict(address); err != nil || got != (workeradmin.Evicted{Worker: "w1", Boot: 7, Machines: 3}) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

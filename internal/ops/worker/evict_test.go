package cli_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/lab/fleettest"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestWorkerEvict(t *testing.T) {
	f := newFleet(t)
	switches, err := control.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := f.Serve(identity.ID{Fleet: "acme", Role: identity.Node, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, admin.NewService(admin.Info{}, switches).WithWorkers(
			func(_ context.Context, worker, who string, shrink bool) (uint64, int, error) {
				switch {
				case worker != "w2":
					return 0, 0, fmt.Errorf("%w: %q", admin.ErrNoWorker, worker)
				case who == "" || !shrink:
					return 0, 0, fmt.Errorf("%w: it has 3 machines", admin.ErrInUse)
				}
				return 7, 3, nil
			}))
	})
	seen := f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: "w3"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, &fakeRegion{node: "w3", members: []*regionpb.Member{{Node: "w2", State: "dead"}, {Node: "w1", State: "alive"}}})
		adminpb.RegisterAdminServiceServer(s, admin.NewService(admin.Info{}, switches).WithWorkers(
			func(_ context.Context, worker, _ string, _ bool) (uint64, int, error) {
				if worker != "w2" {
					return 0, 0, fmt.Errorf("%w: its node runs", admin.ErrInUse)
				}
				return 7, 3, nil
			}))
	})
	other := f.ServeRegion(&fakeRegion{node: "a1", members: []*regionpb.Member{{Node: "w2", State: "alive"}}})
	twin := f.ServeRegion(&fakeRegion{node: "a1", members: []*regionpb.Member{{Node: "w2", State: "dead"}}})
	for _, c := range []struct {
		name, worker string
		second       string // address of a gateway in another region
		code         int
	}{{"the region that misses it", "w2", other, 0}, {"one that runs", "w1", other, 1}, {"the one that is asked", "w3", other, 1}, {"one that nobody knows", "w9", other, 3}, {"two regions miss it", "w2", twin, 2}, {"one of them is named", "iad/w2", twin, 0}, {"a region is down", "w2", fleettest.Nowhere(t), 2}} {
		router := f.ServeRouter(&fakeRouter{known: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{seen}}, {Region: "ams", Gateways: []string{c.second}}}})
		if got := run(t, "", words("worker evict "+c.worker+" --router "+router, f.as(identity.Operator)...)...); got.code != c.code {
			t.Errorf("%s: %v", c.name, got)
		}
	}
	for worker, code := range map[string]int{"iad/w2": 0, "ams/w2": 2} {
		if got := run(t, "", words("worker evict "+worker+" --node "+seen, f.as(identity.Operator)...)...); got.code != code {
			t.Errorf("%s at a node of iad: %v", worker, got)
		}
	}
	flags := append([]string{"--node", addr}, f.as(identity.Operator)...)
	for _, c := range []struct {
		command string
		code    int
		says    string
	}{
		{"worker evict w9", 3, "no such worker"},
		{"worker evict w2", 1, "it has 3 machines"},
		{"worker evict w2 --allow-shrink", 0, "w2 is evicted; 3 machines went with it"},
		{"worker evict w2 --allow-shrink -o json", 0, `"boot"`},
	} {
		if out := run(t, "", words(c.command, flags...)...); out.code != c.code || !strings.Contains(out.out+out.err, c.says) {
			t.Errorf("%s: %+v", c.command, out)
		}
	}
}

func TestWorkerEvictDialsTheAddressThatTheRouterKnows(t *testing.T) {
	f := newFleet(t)
	switches, err := control.Open("", nil)
	if err != nil {
		t.Fatal(err)
	}
	gateway := f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: "w3"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, &fakeRegion{node: "w3", members: []*regionpb.Member{{Node: "w1", State: "dead", Address: "192.0.2.11:7400"}}})
		adminpb.RegisterAdminServiceServer(s, admin.NewService(admin.Info{}, switches).WithWorkers(
			func(context.Context, string, string, bool) (uint64, int, error) { return 7, 0, nil }))
	})
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	for _, c := range []struct {
		name, address string
		code          int
		says          string
	}{
		{"it answers", f.ServeRegion(&fakeRegion{node: "w1"}), 1, "hears no peer; check its UDP port 192.0.2.11:7400, or stop it first"},
		{"another node has its address", gateway, 0, "w1 is evicted"},
		{"nothing listens", fleettest.Nowhere(t), 0, "w1 is evicted"},
		{"its host is silent", mute.Addr().String(), 0, "w1 is evicted"},
	} {
		router := f.ServeRouter(&fakeRouter{
			known: []*routerpb.RegionInfo{{Region: "iad", Gateways: []string{gateway}}},
			fleet: &routerpb.FleetResponse{Processes: []*routerpb.Process{{Role: "region", Region: "iad", Name: "w1", Address: c.address}}},
		})
		got := run(t, "", words("worker evict w1 --router "+router, f.as(identity.Operator)...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.says) {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}

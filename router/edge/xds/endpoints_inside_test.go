package xds

import (
	"math"
	"net/netip"
	"testing"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

func heavyMachines(n int) []catalog.Endpoint {
	machines := make([]catalog.Endpoint, n)
	addr := netip.MustParseAddr("10.0.0.0")
	for i := range machines {
		addr = addr.Next()
		machines[i] = catalog.Endpoint{
			Addresses: []string{addr.String()}, Services: []catalog.Service{{Port: 80}}, Weight: math.MaxUint16,
		}
	}
	return machines
}

func encodeEndpoints(tb testing.TB, machines []catalog.Endpoint) []byte {
	c := &client{server: &Server{cfg: Config{Catalog: &catalog.Client{}}}}
	encoded, err := proto.Marshal(c.endpoints("web", c.targets("web", catalog.View{Candidates: machines}, nil)))
	if err != nil {
		tb.Fatal(err)
	}
	return encoded
}

func TestTheWeightsOfManyHeavyMachinesFitIn32Bits(t *testing.T) {
	var assignment endpointv3.ClusterLoadAssignment
	if err := proto.Unmarshal(encodeEndpoints(t, heavyMachines(66_000)), &assignment); err != nil {
		t.Fatal(err)
	}
	group := assignment.GetEndpoints()[0]
	var sum uint64
	for _, e := range group.GetLbEndpoints() {
		sum += uint64(e.GetLoadBalancingWeight().GetValue())
	}
	if got := uint64(group.GetLoadBalancingWeight().GetValue()); got != sum {
		t.Errorf("the locality has weight %d, and its endpoints %d", got, sum)
	}
}

func TestClustersAllocateNothingForEachMachine(t *testing.T) {
	c := &client{server: &Server{cfg: Config{Catalog: &catalog.Client{}}}}
	allocations := func(machines int) float64 {
		view := catalog.View{Candidates: heavyMachines(machines)}
		return testing.AllocsPerRun(10, func() { c.protocol(clusterNames("web", view)[0], view) })
	}
	if one, many := allocations(1), allocations(1000); many > one {
		t.Errorf("%v allocations for one machine, and %v for 1,000", one, many)
	}
}

func BenchmarkEncode5000Endpoints(b *testing.B) {
	machines := heavyMachines(5000)
	b.ReportAllocs()
	for b.Loop() {
		encodeEndpoints(b, machines)
	}
}

func BenchmarkChangeAmong20000Machines(b *testing.B) {
	view := catalog.View{Candidates: heavyMachines(20_000)}
	for i := range view.Candidates {
		view.Candidates[i].Tags = []string{"blue"}
	}
	c := &client{server: &Server{cfg: Config{Catalog: &catalog.Client{}}}}
	for name, build := range map[string]func(){
		"clusters": func() {
			for _, name := range clusterNames("web", view) {
				c.cluster(name, view)
			}
		},
		"endpoints": func() { encodeEndpoints(b, view.Candidates) },
		"private":   func() { backend.PrivateApp("web", catalog.View{Candidates: view.Candidates, Idle: 1}) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				build()
			}
		})
	}
}

package xds

import (
	"math"
	"net/netip"
	"testing"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestTheWeightsOfManyHeavyMachinesFitIn32Bits(t *testing.T) {
	machines, addr := make([]catalog.Endpoint, 66_000), netip.MustParseAddr("10.0.0.0")
	for i := range machines {
		addr = addr.Next()
		machines[i] = catalog.Endpoint{
			Addresses: []string{addr.String()}, Services: []catalog.Service{{Port: 80}}, Weight: math.MaxUint16,
		}
	}
	c := &client{server: &Server{cfg: Config{Catalog: &catalog.Client{}}}}
	group := c.endpoints("web", catalog.View{Candidates: machines}).GetEndpoints()[0]
	var sum uint64
	for _, e := range group.GetLbEndpoints() {
		sum += uint64(e.GetLoadBalancingWeight().GetValue())
	}
	if got := uint64(group.GetLoadBalancingWeight().GetValue()); got != sum {
		t.Errorf("the locality has weight %d, and its endpoints %d", got, sum)
	}
}

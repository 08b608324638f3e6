package endpoint_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestTheIndexFindsExactlyTheMachinesThatServeAHost(t *testing.T) {
	hosts := []string{"*.x", "a.x", "b.x", "c.y"} // sorted
	for seed := range seeded.Range(t, 500) {
		random := rand.New(rand.NewPCG(seed, 0))
		machines := make([]endpoint.Endpoint, random.IntN(6))
		for i := range machines {
			machines[i].Machine = fmt.Sprint("m", i)
			if random.IntN(4) > 0 {
				own := slices.DeleteFunc(slices.Clone(hosts), func(string) bool { return random.IntN(2) == 0 })
				machines[i].HostNames = &endpoint.HostNames{Own: own}
			}
		}
		index := endpoint.NewHostIndex(machines)
		for _, host := range append([]string{"", "other.x", "other.y"}, hosts...) {
			want := slices.DeleteFunc(slices.Clone(machines), func(e endpoint.Endpoint) bool { return !endpoint.ServesHost(&e, host) })
			if got := index.Serving(host); !endpoint.Equal(got, want) {
				t.Fatalf("seed %d, host %q: got %v, want %v", seed, host, got, want)
			}
		}
	}
}

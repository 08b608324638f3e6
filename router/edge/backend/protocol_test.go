package backend

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestAPrivateAppSpeaksTheProtocolOfItsBestMachine(t *testing.T) {
	for seed := range seeded.Range(t, 500) {
		random := rand.New(rand.NewPCG(seed, 0))
		candidates := randomCandidates(random)
		for _, e := range candidates {
			e.Services[0].Protocol = []string{"", "tcp", "h2c", "grpc", "https"}[random.IntN(5)]
		}
		want := endpoint.HTTP1
		if best := endpoint.Select(candidates, endpoint.HTTP, ""); len(best) > 0 {
			want = endpoint.Speaks(best[0].Service)
		}
		if pool, _ := PrivateApp("web", catalog.View{Candidates: candidates, Idle: 1}); pool.Protocol != want {
			t.Fatalf("seed %d: got %s, want %s", seed, pool.Protocol, want)
		}
	}
}

// randomCandidates returns up to eight machines in three regions, for a proxy in iad.
func randomCandidates(random *rand.Rand) (machines []endpoint.Endpoint) {
	for i := range random.IntN(9) {
		e := endpoint.Endpoint{
			Region: []string{"iad", "ams", "fra"}[random.IntN(3)], Machine: fmt.Sprint("m", i), Weight: 1,
			Addresses: []string{fmt.Sprint("10.0.0.", i+1)}, Services: []endpoint.Service{{Name: "http", Port: 80}},
			Failing: random.IntN(3) == 0, Suspect: random.IntN(6) == 0,
		}
		if random.IntN(6) == 0 {
			e.Services[0].Name = "admin"
		}
		machines = append(machines, e)
	}
	return endpoint.Place{Home: "iad"}.Arrange(machines)
}

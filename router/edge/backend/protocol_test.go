package backend

import (
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

func TestAPrivateAppSpeaksTheProtocolOfItsBestMachine(t *testing.T) {
	for seed := range seeded.Range(t, 500) {
		random := rand.New(rand.NewPCG(seed, 0))
		candidates := randomCandidates(random, endpoint.Place{Home: "iad"}, []string{"a.x"})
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

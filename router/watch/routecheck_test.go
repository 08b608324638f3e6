package watch

import (
	"math/rand/v2"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

func TestARouteCheckDoesNotDependOnEarlierMachines(t *testing.T) {
	versions := []packed.Machine{packed.None}
	for _, metadata := range []string{"", `{"firebreak":{"routes":["a.example"]}}`, `{"firebreak":{"routes":["b.example"]}}`} {
		m, err := packed.Pack(&regionv1.Machine{Id: "routes", Metadata: metadata, Epoch: 2})
		if err != nil || m.Metadata() != metadata {
			t.Fatalf("got the metadata %q and %v, want %q", m.Metadata(), err, metadata)
		}
		versions = append(versions, m)
	}
	r := rand.New(rand.NewPCG(seeded.First(t), 0))
	var check routeCheck
	for range 300 {
		before := r.IntN(len(versions))
		after := r.IntN(len(versions))
		if got := check.addsRoute(versions[before], versions[after]); got != (after >= 2 && after != before) {
			t.Fatalf("from version %d to %d: got %v", before, after, got)
		}
	}
}

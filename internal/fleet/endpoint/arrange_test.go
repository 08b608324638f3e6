package endpoint_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// sortedAndShuffled returns the same n machines in two orders.
func sortedAndShuffled(n int) (sorted, shuffled []endpoint.Endpoint) {
	for i := range n {
		sorted = append(sorted, machine(fmt.Sprintf("m%03d", i), 80, fmt.Sprintf("10.0.0.%d", i+1)))
	}
	shuffled = slices.Clone(sorted)
	rand.New(rand.NewPCG(1, uint64(n))).Shuffle(n, reflect.Swapper(shuffled))
	return sorted, shuffled
}

func TestArrangeSortsListsOfAnyLength(t *testing.T) {
	for n := range 200 {
		want, shuffled := sortedAndShuffled(n)
		if got := (endpoint.Place{}).Arrange(shuffled); !reflect.DeepEqual(got, want) {
			t.Fatalf("%d machines: got %v", n, got)
		}
	}
}

func TestOfferingASmallAppNeedsNoAllocation(t *testing.T) {
	list, shuffled := sortedAndShuffled(30)
	if n := testing.AllocsPerRun(10, func() {
		copy(list, shuffled)
		endpoint.Offered(endpoint.Place{}.Arrange(list))
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkArrangeAndOffer(b *testing.B) {
	list, shuffled := sortedAndShuffled(30)
	for b.Loop() {
		copy(list, shuffled)
		endpoint.Offered(endpoint.Place{}.Arrange(list))
	}
}

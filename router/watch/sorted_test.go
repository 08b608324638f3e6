package watch

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestASortedListIsASet(t *testing.T) {
	const values = 8 * maxChunk
	rng := rand.New(rand.NewPCG(seeded.First(t), 2))
	var list sorted[int]
	list.reserve(values)
	model := map[int]bool{}
	for _, adds := range []int{90, 50, 0} { // percent: it grows, churns and empties
		for range 12 * values {
			v := rng.IntN(values)
			at := func(e *int) int { return cmp.Compare(*e, v) }
			if found := list.find(at) != nil; found != model[v] {
				t.Fatalf("%d is found: %v", v, found)
			}
			if rng.IntN(100) < adds {
				*list.insert(at), model[v] = v, true
			} else {
				list.delete(at)
				delete(model, v)
			}
		}
		var all, hundreds []int
		for e := range list.all() {
			all = append(all, *e)
		}
		for h := range values/100 + 1 {
			for _, e := range list.appendAll(nil, func(e *int) int { return cmp.Compare(*e/100, h) }) {
				hundreds = append(hundreds, *e)
			}
		}
		want := slices.Sorted(maps.Keys(model))
		if !slices.Equal(all, want) || !slices.Equal(hundreds, want) || list.len() != len(want) {
			t.Fatalf("the list has %v, by hundreds %v, want %v", all, hundreds, want)
		}
		if slices.ContainsFunc(list.chunks, func(c []int) bool { return len(c) == 0 || len(c) > maxChunk }) {
			t.Error("a chunk is empty or too long")
		}
	}
}

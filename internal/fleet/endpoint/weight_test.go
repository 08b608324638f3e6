package endpoint_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// weighted returns targets with some weights. The last ones are of a worse rank.
func weighted(worse int, weights ...uint16) []endpoint.Target {
	var list []endpoint.Endpoint
	for i, w := range weights {
		e := machine(string(rune('a'+i)), uint32(80+i), "10.0.0.1")
		e.Weight, e.Suspect = w, i >= len(weights)-worse
		list = append(list, e)
	}
	return endpoint.Select(list, endpoint.HTTP, "")
}

func TestMachinesComeFirstByTheirWeightsAlsoIfOneIsSkipped(t *testing.T) {
	const rounds = 10_000
	for _, c := range []struct {
		weights []uint16
		skip    string
		want    []float64
	}{
		{[]uint16{1, 1, 1, 1, 9}, "", []float64{.25, .25, .25, .25, 0}},
		{[]uint16{0, 1, 8, 65535}, "", []float64{.1, .1, .8, 0}}, // a user's Endpoint has no weight
		{[]uint16{1000, 9, 1, 1}, "a", []float64{0, .9, .1, 0}},
	} {
		random, first := rand.New(rand.NewPCG(1, 2)), make([]float64, len(c.weights))
		sorted := weighted(1, c.weights...)
		for range rounds {
			targets := slices.Clone(sorted)
			endpoint.Shuffle(targets, random.Float64)
			i := slices.IndexFunc(targets, func(t endpoint.Target) bool { return t.Machine != c.skip })
			first[targets[i].Machine[0]-'a'] += 1.0 / rounds
		}
		if !slices.EqualFunc(first, c.want, func(a, b float64) bool { return math.Abs(a-b) <= b/10 }) {
			t.Errorf("weights %v: shares %.3f, want %v", c.weights, first, c.want)
		}
	}
}

func TestScaleShrinksOnlyARankThatIsOverTheLimit(t *testing.T) {
	for _, c := range []struct {
		unit, limit   uint16
		weights, want []uint16
	}{
		{1, 256, []uint16{0, 256, 1, 3}, []uint16{1, 256, 1, 3}},
		{1, 256, []uint16{1, 3, 1, 65535}, []uint16{1, 3, 1, 256}},
		{1, 256, []uint16{1000, 4000, 1, 3}, []uint16{64, 256, 1, 3}},
		{256, 65535, []uint16{1, 3, 1, 256}, []uint16{256, 768, 256, 65535}},
		{256, 65535, []uint16{1, 65535, 1, 1}, []uint16{1, 65535, 256, 256}},
	} {
		targets := weighted(2, c.weights...)
		endpoint.Scale(targets, c.unit, c.limit)
		if !slices.EqualFunc(targets, c.want, func(t endpoint.Target, want uint16) bool { return t.Share == want }) {
			t.Errorf("%+v: %+v", c, targets)
		}
	}
}

package endpoint

import (
	"cmp"
	"math"
	"slices"
)

// Weight returns the weight of an endpoint, which is at least 1.
func Weight(e *Endpoint) int { return max(1, int(e.Weight)) }

// Shuffle mixes the targets of each rank, so that they share the load. Of any targets of one rank,
// each comes first with a probability in proportion to its weight. So the shares also hold if a
// client skips some. random is rand.Float64 or its like.
func Shuffle(targets []Target, locality string, random func() float64) {
	for len(targets) > 1 {
		rank := targets[:ofRank(targets, 0, locality)]
		targets = targets[len(rank):]
		if slices.ContainsFunc(rank, func(t Target) bool { return t.Weight != rank[0].Weight }) {
			shuffleByWeight(rank, random)
			continue
		}
		for i := 1; i < len(rank); i++ {
			j := int(random() * float64(i+1))
			rank[i], rank[j] = rank[j], rank[i]
		}
	}
}

// shuffleByWeight sorts targets by exponential draws whose rates are their weights (Efraimidis and
// Spirakis, "Weighted random sampling with a reservoir").
func shuffleByWeight(targets []Target, random func() float64) {
	for i := range targets {
		targets[i].draw = float32(-math.Log(1-random()) / float64(Weight(targets[i].Endpoint)))
	}
	slices.SortFunc(targets, func(a, b Target) int { return cmp.Compare(a.draw, b.draw) })
}

// Scale sets the Share of each target to its weight times unit. If that exceeds limit, all shares of
// that rank shrink in proportion, but not below 1. Other ranks stay as they are.
func Scale(targets []Target, locality string, unit, limit uint16) {
	for len(targets) > 0 {
		rank := targets[:ofRank(targets, 0, locality)]
		targets = targets[len(rank):]
		heaviest := 1
		for _, t := range rank {
			heaviest = max(heaviest, Weight(t.Endpoint))
		}
		factor := min(float64(unit), float64(limit)/float64(heaviest))
		for i, t := range rank {
			rank[i].Share = uint16(max(1, math.Round(factor*float64(Weight(t.Endpoint)))))
		}
	}
}

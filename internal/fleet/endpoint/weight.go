package endpoint

import (
	"cmp"
	"math"
	"slices"
)

// Weight returns the weight of an endpoint, which is at least 1.
func Weight(e *Endpoint) int { return max(1, int(e.Weight)) }

// Shuffle mixes the targets of each rank, so that they share the load. Of any targets of one rank,
// each comes first with a probability in proportion to its Load. So the shares also hold if a
// client skips some. random is rand.Float64 or its like.
func Shuffle(targets []Target, random func() float64) {
	for rank := range runs(targets, sameRank) {
		if slices.ContainsFunc(rank, func(t Target) bool { return t.Load != rank[0].Load }) {
			shuffleByWeight(rank, random)
			continue
		}
		for i := 1; i < len(rank); i++ {
			j := int(random() * float64(i+1))
			rank[i], rank[j] = rank[j], rank[i]
		}
	}
}

// shuffleByWeight sorts targets by exponential draws whose rates are their loads (Efraimidis and
// Spirakis, "Weighted random sampling with a reservoir").
func shuffleByWeight(targets []Target, random func() float64) {
	for i := range targets {
		targets[i].draw = float32(-math.Log(1-random()) / targets[i].Load)
	}
	slices.SortFunc(targets, func(a, b Target) int { return cmp.Compare(a.draw, b.draw) })
}

// Scale sets the Share of each target to its Load times unit. If that exceeds limit, all shares of
// that rank shrink in proportion, but not below 1. Other ranks stay as they are.
//
// If regions share a rank, rounding up must not give a region more than its share. So Scale removes
// some of the targets whose share would be below 1, and returns the rest.
func Scale(targets []Target, unit, limit uint16) []Target {
	for rank := range runs(targets, sameRank) {
		heaviest := 1.0
		for i := range rank {
			heaviest = max(heaviest, rank[i].Load)
		}
		factor := min(float64(unit), float64(limit)/heaviest)
		spans := spansRegions(rank)
		carry := 0.0 // the rounding error of the small shares so far
		for i := range rank {
			exact := factor * rank[i].Load
			share := max(1, math.Round(exact))
			if spans && exact < smallShare {
				share = math.Floor(exact + carry + 0.5)
				carry += exact - share
			}
			rank[i].Share = uint16(share)
		}
	}
	return slices.DeleteFunc(targets, func(t Target) bool { return t.Share == 0 })
}

// smallShare is the share below which rounding can change it by more than 2 %.
const smallShare = 25

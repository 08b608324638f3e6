package endpoint

import (
	"math"
	"slices"
)

// limitLoads applies the trait share to one rank, whose loads follow the weights. Each region keeps its part of
// the rank. limitLoads reports whether it has changed a load.
func limitLoads(rank []Target) (changed bool) {
	for i := range rank {
		if rank[i].MaxShare > 0 {
			return limitRegions(rank)
		}
	}
	return false
}

func limitRegions(rank []Target) (changed bool) {
	for own := range runs(rank, sameRegion) {
		if limitRegion(own) {
			changed = true
		}
	}
	return changed
}

// limitRegion lowers the loads that are over their MaxShare. The machines without a MaxShare take the excess. If
// there is none, nothing changes.
func limitRegion(own []Target) (changed bool) {
	total := 0.0
	unlimited := 0.0
	for i := range own {
		load := float64(own[i].machines()) * own[i].Load
		total += load
		if own[i].MaxShare == 0 {
			unlimited += load
		}
	}
	if unlimited == 0 {
		return false
	}
	excess := 0.0
	for i := range own {
		t := &own[i]
		if limit := total * float64(t.MaxShare) / 100; limit > 0 && t.Load > limit {
			excess += float64(t.machines()) * (t.Load - limit)
			t.Load = limit
		}
	}
	if excess == 0 {
		return false
	}
	for i := range own {
		if own[i].MaxShare == 0 {
			own[i].Load *= 1 + excess/unlimited
		}
	}
	return true
}

// limitWeights is limitLoads for a rank whose loads are its weights. It keeps them close to whole numbers.
func limitWeights(rank []Target) {
	if !limitLoads(rank) {
		return
	}
	factor := wholeFactor(rank)
	for i := range rank {
		rank[i].Load *= factor
	}
	weighByLoads(rank)
}

// weighByLoads sets each Weight to its Load, which must be in the range of weights.
func weighByLoads(rank []Target) {
	for i := range rank {
		rank[i].Weight = uint16(max(1, math.Round(rank[i].Load)))
	}
}

// wholeFactor returns the least factor that brings all loads within 2 % of a whole number, unless a load would exceed
// the largest weight. Small numbers fit the weights of every proxy, and make the rounds of a round robin short.
func wholeFactor(rank []Target) float64 {
	lightest, heaviest := loadRange(rank)
	units := 1.0 // of the lightest
	roundsBadly := func(t Target) bool {
		exact := t.Load * units / lightest
		return math.Abs(math.Round(exact)-exact) > exact*0.5/smallShare
	}
	for units < smallShare && slices.ContainsFunc(rank, roundsBadly) {
		units++
	}
	return min(units/lightest, math.MaxUint16/heaviest)
}

// withLimitedWeights puts the trait share into the weights of a list without a home. It copies the list if a
// machine has that trait.
func withLimitedWeights(list []Endpoint) []Endpoint {
	if !anyHasShare(list) {
		return list
	}
	list = appendInSteps(make([]Endpoint, 0, len(list)), list)
	targets := make([]Target, len(list))
	for i := range list {
		e := &list[i]
		targets[i] = Target{Endpoint: e, Rank: healthRank(e, ""), Load: float64(Weight(e)), Weight: e.Weight}
	}
	for rank := range runs(targets, sameRank) {
		limitWeights(rank)
	}
	for i := range list {
		list[i].Weight = targets[i].Weight
	}
	return list
}

func anyHasShare(list []Endpoint) bool {
	for i := range list {
		if list[i].MaxShare > 0 {
			return true
		}
	}
	return false
}

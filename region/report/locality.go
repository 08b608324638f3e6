package report

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

// regionLocality returns the locality to report to a global node that has the record stored, or nil.
// A region keeps its locality until all its nodes agree on another, so no single host changes it.
// A region without a record gets the most common one.
func (m Members) regionLocality(stored *appreport.Region) string {
	if !slices.ContainsFunc(m.PeerLocalities, func(l string) bool { return l != m.Locality }) {
		return m.Locality
	}
	if stored != nil {
		return stored.Locality
	}
	best := m.Locality
	votes := map[string]int{best: 1}
	for _, l := range m.PeerLocalities {
		votes[l]++
		if votes[l] > votes[best] || votes[l] == votes[best] && l > best { // in a tie, any label beats none
			best = l
		}
	}
	return best
}

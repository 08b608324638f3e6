package directory

import (
	"encoding/binary"
	"strings"
)

// The rank of a generation entry has these parts: the generation; the name of the global node that
// stored it, up to nameEnd; the position of that write; and, once an operator has removed or drained
// the region, the times of the last removal and the last drain.
const (
	generationBytes = 18
	nameEnd         = "\x00\x01"
	positionBytes   = 24
	orderBytes      = 8
)

// listRank has the parts of such a rank.
type listRank struct {
	row            string // the rank of the stored generation
	removal, drain int64  // zero if there was no such order
}

// parseListRank splits a rank. ok is false for a rank with another layout.
func parseListRank(rank string) (parts listRank, ok bool) {
	_, rest, _ := strings.Cut(rank[min(len(rank), generationBytes):], nameEnd)
	switch len(rest) {
	case positionBytes:
		return listRank{row: rank}, true
	case positionBytes + 2*orderBytes:
		orders := []byte(rest[positionBytes:])
		return listRank{
			row:     rank[:len(rank)-len(orders)],
			removal: int64(binary.BigEndian.Uint64(orders)),
			drain:   int64(binary.BigEndian.Uint64(orders[orderBytes:])),
		}, true
	}
	return listRank{}, false
}

// isOlderListing reports whether a generation entry with one rank is older than one with another.
// Rebuilt global nodes store the same generation again, with any name and position. Then the later
// removal decides, so that a new one takes effect.
func isOlderListing(rank, than string) bool {
	one, ok := parseListRank(rank)
	other, _ := parseListRank(than)
	sameGeneration := ok && strings.HasPrefix(other.row, one.row[:generationBytes])
	if sameGeneration && one.removal != other.removal {
		return one.removal < other.removal
	}
	return rank < than
}

// Removal returns a number that rises when an operator removes the region or adds it again. It is the
// time of that order in Unix milliseconds, or zero if there was none. ok is false for an entry that does not say.
func (e Entry) Removal() (number int64, ok bool) {
	if e.Generation == nil {
		return 0, false
	}
	return removalOf(e.Rank)
}

// Removal is Entry.Removal for the region's last generation entry.
func (r *Region) Removal() (number int64, ok bool) { return removalOf(r.generationRank) }

func removalOf(rank string) (number int64, ok bool) {
	parts, ok := parseListRank(rank)
	return parts.removal, ok
}

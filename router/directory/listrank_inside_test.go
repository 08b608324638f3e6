package directory

import (
	"encoding/binary"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// listing returns the entry that a global node sends. A drain ends at the time of its order.
func listing(number int64, node record.Node, drain int64) Entry {
	order, _ := record.EncodeKey(record.Of(number), record.Of(1))
	rank := []byte(record.Record{Kind: record.Ranked, Order: string(order)}.Rank(record.Position{Incarnation: record.Incarnation{Node: node, Boot: 1}}))
	if drain > 0 {
		rank = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(rank, 0), uint64(drain))
	}
	return Entry{Region: "iad", Generation: &appreport.Generation{Number: uint64(number), Bits: 1}, Rank: string(rank), DrainedUntil: drain}
}

func TestTheLastOrderCountsAfterARebuildOfTheGlobalNodes(t *testing.T) {
	for name, c := range map[string]struct {
		next Entry
		want int64
	}{
		"a drain outlasts the rebuild":           {listing(2, "z", 0), 100},
		"a new order takes effect":               {listing(2, "a", 200), 200},
		"a node that lags changes nothing":       {listing(2, "m", 50), 100},
		"an order of a node that lacks a reseed": {listing(1, "z", 200), 200},
	} {
		r := NewRegion("acme", "iad", instant.Instant{})
		r.Merge(listing(2, "m", 100), instant.Instant{})
		r.Merge(c.next, instant.Instant{})
		if got := r.settings.drainedUntil; got != c.want || r.Generation().Number != 2 {
			t.Errorf("%s: generation %v is drained until %d, want %d", name, r.Generation(), got, c.want)
		}
	}
}

func FuzzOfTwoListingsExactlyOneIsOlder(f *testing.F) {
	f.Add(listing(1, "a", 7).Rank, listing(1, "b", 0).Rank)
	f.Add(listing(1, "a", 7).Rank, "")
	f.Fuzz(func(t *testing.T, a, b string) {
		if a != b && isOlderListing(a, b) == isOlderListing(b, a) {
			t.Errorf("%q and %q have no order", a, b)
		}
	})
}

func TestOnlyARemovalChangesTheNumberOfARemoval(t *testing.T) {
	removed := listing(2, "m", 0)
	removed.Rank = string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte(removed.Rank), 7), 100))
	for name, c := range map[string]struct {
		entry Entry
		want  int64
	}{
		"a new region": {listing(1, "m", 0), 0},
		"a reseed":     {listing(2, "m", 0), 0},
		"a drain":      {listing(2, "m", 100), 0},
		"a removal":    {removed, 7},
	} {
		if got, ok := c.entry.Removal(); !ok || got != c.want {
			t.Errorf("%s: got %d, %v, want %d", name, got, ok, c.want)
		}
	}
}

func TestALaterDrainCountsWhateverTheRankAndSurvivesTheFile(t *testing.T) {
	r := NewRegion("acme", "iad", instant.Instant{})
	r.Merge(listing(2, "m", 100), instant.Instant{})
	r.Merge(listing(1, "m", 200), instant.Instant{})
	d := decoder{varint.Reader{Rest: appendSettings(nil, r.settings)}}
	r.settings = d.settings()
	r.Merge(listing(3, "m", 150), instant.Instant{})
	if own, offered := r.Orders(instant.Instant{}); own.Drain.Version != 200 || offered.Drain.Version != 150 {
		t.Errorf("the copy keeps %+v, and was offered %+v", own, offered)
	}
}

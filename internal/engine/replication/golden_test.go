package replication_test

import (
	"encoding/hex"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Nodes of several versions exchange these bytes: see doc.go.
func TestFramesAreThoseOfEveryVersion(t *testing.T) {
	key, err := record.EncodeKey(record.Of("w1"), record.Of(7))
	if err != nil {
		t.Fatal(err)
	}
	w := record.Incarnation{Node: "w1", Boot: 1764000000, Bits: 1}
	owned := record.Record{Table: 1, Kind: record.Owned, Key: key}
	shared := record.Record{Table: 2, Kind: record.Shared, Key: key, Order: record.TimestampOrder(1764000000123 << 16), Deleted: true}
	at := record.Position{Incarnation: w, Sequence: 7}
	of := func(r record.Record) record.Changeset {
		return record.Changeset{Incarnation: w, Sequence: at.Sequence, Wall: 1764000000123, Records: []record.Record{r}}
	}
	have := record.Received{Nodes: map[record.Node]record.Position{"w1": at}, Shared: record.Vector{w: 7}}
	digest := have.Digest()
	answer := store.Page{
		Shared: []record.Changeset{of(shared)}, Kept: []record.Hash{{1}},
		Covered: &store.Covered{Shared: have.Shared, Horizon: record.Vector{w: 2}, Listed: true},
		Sets:    []store.Set{{At: at, Records: []record.Record{owned}, Last: true}},
	}
	for _, x := range []struct {
		what, hex string
		bytes     []byte
	}{
		{"changesets: sequence 7 of w1, an owned row", "01027731000000006924810000000000000000010ef6a1bfe9d666010000000000000001010e03773100010180000000000000070000", replication.NewPush(of(owned))},
		{"changesets: an eviction of w1", "0102773100000000692481010000000000000000000000", replication.NewPush(record.Changeset{Incarnation: record.Incarnation{Node: "w1", Boot: 1764000001}})},
		{"digest: sequence 7 of w1", "028f481f08274cd7452516bed08f197b00", replication.NewDigest(digest)},
		{"request: all that is beyond sequence 7 of w1", "0000010277310000000069248100000000000000000107010277310000000069248100000000000000000107", replication.AppendQuestion(nil, store.Question{Have: have})},
		{"request: the rows of w1", "027731000000", replication.AppendQuestion(nil, store.Question{Node: "w1"})},
		{"page, the last: a tombstone, what the peer has, and the rows of w1", "053d027731000000006924810000000000000000010ef6a1bfe9d666010000000000000002820e037731000101800000000000000708019ab697e87b0000000001010000000000000000000000000000000201027731000000006924810000000000000000010701027731000000006924810000000000000000010201027731000000006924810000000000000000010701010000000000000001010e03773100010180000000000000070000", replication.NewAnswer(answer, true)},
	} {
		if got := hex.EncodeToString(x.bytes); got != x.hex {
			t.Errorf("%s:\n got %s\nwant %s", x.what, got, x.hex)
		}
	}
}

package global

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/firebreak-dev/firebreak/global/directory"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Each record has a timestamp and a changeset of its own, as when apps come one by one. The ranks are
// those of the store, so the test also fails if appreport.EntryRank expects another layout.
func TestAPairTakesLittleMemory(t *testing.T) {
	const pairs = 15_625
	table := shardTables("iad")[0]
	before, c := liveBytes(), directory.New(directory.Config{Fleet: "test", Region: "iad"})
	for i := range uint64(pairs) {
		r := appreport.Record{
			Region: "iad", App: fleet.App(fmt.Sprintf("customer-%010d", i)), Class: 1,
			Rank: appreport.Rank{Generation: appreport.Generation{Number: 1, Bits: 7}, Timestamp: i*0x0101010101 + 1, Reporter: "worker-1"},
		}
		at := record.Position{Incarnation: record.Incarnation{Node: "global-1", Boot: 1}, Sequence: record.Sequence(i + 1)}
		rank, err := table.Rank(presenceRow(r), at)
		if stored, _ := table.Record(presenceRow(r), ""); err != nil || rank != stored.Rank(at) {
			t.Fatalf("rank %q, want that of the record: %v", rank, err)
		}
		c.Put(r, string(rank))
	}
	if each := (liveBytes() - before) / pairs; each > 220 || c.Rows() != pairs {
		t.Errorf("%d pairs of %d bytes each", c.Rows(), each)
	}
}

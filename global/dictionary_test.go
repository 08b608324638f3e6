package global

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

var rewrite = flag.Bool("rewrite", false, "write the newest dictionary anew; only before its number was ever used")

// dictionarySums are the checksums of the dictionaries. They must never change: frames
// compressed with a dictionary can only be read with the same bytes.
var dictionarySums = []string{"ba5552da5267022c9ce1db635e4a17c7a170f868b885cd09c190ac008dd2cb58"}

func TestDictionariesAreNeverChanged(t *testing.T) {
	if *rewrite {
		if err := os.WriteFile("dictionary1.bin", sample(t), 0o644); err != nil {
			t.Fatal(err)
		}
		return // the next build embeds the new file
	}
	all := dictionaries()
	if len(all) != len(dictionarySums) {
		t.Fatalf("%d dictionaries, %d sums", len(all), len(dictionarySums))
	}
	for i, d := range all {
		sum := sha256.Sum256(d.Bytes)
		if got := hex.EncodeToString(sum[:]); got != dictionarySums[i] || d.Number != uint32(i+1) {
			t.Errorf("dictionary %d has sum %s, want %s: other bytes are another number", d.Number, got, dictionarySums[i])
		}
	}
}

// The dictionary contains column ids. A column that is missing in it costs 8 bytes in
// each push.
func TestDictionaryHoldsTheIDsOfThePresence(t *testing.T) {
	all := dictionaries()
	newest := all[len(all)-1].Bytes
	table := shardTables("ams")[0]
	ids := []record.ColumnID{record.ColumnID(table.ID)}
	for _, c := range table.Columns {
		if c.Name != "arrived" && c.Name != "held" { // few reports contain these columns
			ids = append(ids, c.ID)
		}
	}
	for _, id := range ids {
		if b := record.AppendCell(nil, record.Cell{Column: id})[:8]; !bytes.Contains(newest, b) {
			t.Errorf("the dictionary lacks the id %x", b)
		}
	}
}

// A report of an app that the dictionary does not contain.
func TestReportsArePackedToTwoThirds(t *testing.T) {
	packing, err := replication.NewPacking(dictionaries()...)
	if err != nil {
		t.Fatal(err)
	}
	row := presenceRow(appreport.Record{Region: "ams", App: "shop-front", Class: 5, Rank: appreport.Rank{
		Generation: appreport.Generation{Number: 3, Bits: 0x77aa}, Timestamp: 1_791_234_567_890, Reporter: "worker-17",
	}})
	w := record.Incarnation{Node: "g2", Boot: 1_791_000_000, Bits: 0x1234567}
	plain := replication.NewPush(changesetOf(t, shardTables("ams")[0], row, w, 4711))
	packed := packing.Push(plain)
	if 3*len(packed) > 2*len(plain) {
		t.Errorf("%d bytes are packed to %d", len(plain), len(packed))
	}
	f, err := replication.ReadFrame(packed, packing)
	if err != nil || len(f.Changesets) != 1 || f.Changesets[0].Sequence != 4711 {
		t.Errorf("a packed report gives %+v, %v", f.Changesets, err)
	}
}

func changesetOf(t *testing.T, table schema.Table, row store.Row, w record.Incarnation, v record.Sequence) record.Changeset {
	t.Helper()
	r, err := table.Record(row, "")
	if err != nil {
		t.Fatal(err)
	}
	return record.Changeset{Incarnation: w, Sequence: v, Wall: 1_780_000_000_000, Records: []record.Record{r}}
}

// sample returns the content of the dictionary: a changeset of each kind, with the most
// frequent ones last.
func sample(t *testing.T) (out []byte) {
	const region = fleet.Region("reg")
	w := record.Incarnation{Node: "g0", Boot: 1_780_000_000}
	rank := appreport.Rank{Generation: appreport.Generation{Number: 1, Bits: 0xdeadbeef}, Timestamp: 1_780_000_000_000, Reporter: "host-0000"}
	r, err := regionRow(appreport.Region{Name: region, Rank: rank})
	if err != nil {
		t.Fatal(err)
	}
	tables := shardTables(region)
	out = record.AppendChangeset(out, changesetOf(t, tables[1], r, w, 1))
	for _, p := range []appreport.Record{
		{App: fleet.App(strings.Repeat("app-", 3)), WithdrawnSince: int64(rank.Timestamp)},
		{App: "app-00000", Class: 2},
		{App: "app-00000", Class: 1},
	} {
		p.Region, p.Rank = region, rank
		out = record.AppendChangeset(out, changesetOf(t, tables[0], presenceRow(p), w, 1))
	}
	return out
}

package global

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
)

var (
	longName   = strings.Repeat("n", fleet.MaxNodeName)
	longRegion = fleet.Region(strings.Repeat("r", fleet.MaxRegionName))
	topRank    = appreport.Rank{
		Generation: appreport.Generation{Number: 1 << 40, Bits: 1 << 63}, Timestamp: 1 << 60, Reporter: fleet.Worker(longName),
	}
)

func TestTheLargestReportsStayUnderTheirCaps(t *testing.T) {
	tables := shardTables(longRegion)
	size := func(table int, row store.Row) int {
		rec, err := tables[table].Record(row, "")
		if err != nil {
			t.Fatal(err)
		}
		return len(rec.Key) + len(rec.Cells)
	}
	app := fleet.App(strings.Repeat("a", fleet.MaxAppName))
	for _, r := range []appreport.Record{
		{Region: longRegion, App: app, Class: appreport.MaxClass, Rank: topRank},
		{Region: longRegion, App: app, WithdrawnSince: 1 << 60, Rank: topRank},
	} {
		if err := r.Check(); err != nil {
			t.Fatal(err)
		}
		if got := size(0, presenceRow(r)); got > appreport.MaxPresence {
			t.Errorf("presence of class %d takes %d bytes, over the cap of %d", r.Class, got, appreport.MaxPresence)
		}
	}
	r := appreport.Region{Name: longRegion, Locality: string(longRegion), SchemaHash: 1 << 63, Rank: topRank}
	for range appreport.MaxGateways {
		r.Gateways = append(r.Gateways, appreport.Gateway{Node: fleet.Worker(longName), Address: strings.Repeat("h", appreport.MaxAddress-6) + ":65535"})
	}
	if err := r.Check(); err != nil {
		t.Fatal(err)
	}
	row, err := regionRow(r)
	if err != nil {
		t.Fatal(err)
	}
	if got := size(1, row); got > appreport.MaxRegion {
		t.Errorf("a region record takes %d bytes, over the cap of %d", got, appreport.MaxRegion)
	}
	back, err := regionOf(row)
	if err != nil || !back.SameContent(r) || back.Rank != r.Rank {
		t.Errorf("it came back as %v, %v", back, err)
	}
}

func TestAGlobalNodeKeepsOnlyTheseKindsOfRecord(t *testing.T) {
	want := map[string]bool{tablePresence: true, tableRegions: true, tableDrains: true, tableReleases: true, tableGenerations: true, tableRemovals: true, tableEvicted: true}
	for _, tbl := range append(shardTables("iad"), ListTables()...) {
		if !want[tbl.Name] || tbl.Kind != record.Ranked {
			t.Errorf("table %s of kind %v", tbl.Name, tbl.Kind)
		}
	}
}

// The tables themselves check what other global nodes send, so a faulty one does no
// harm. For example, a row of another region in a shard is withheld.
func TestBadRowsOfAPeerAreWithheldAndTheRestIsShown(t *testing.T) {
	ctx := t.Context()
	db, err := sqlite.Open(ctx, sqlite.Config{
		Path: filepath.Join(t.TempDir(), "iad.db"), Fleet: "test", Cluster: "global", Shard: "iad", Node: "g1",
		Tables: shardTables("iad"), Durability: sqlite.OS,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	rank := appreport.Rank{Generation: appreport.Generation{Number: 1}, Timestamp: 10, Reporter: "n"}
	top := rank
	top.Generation.Number, top.Timestamp = 1<<62, 1<<62
	rows := map[string]store.Row{
		"good":          presenceRow(appreport.Record{Region: "iad", App: "good", Class: 1, Rank: rank}),
		"foreign":       presenceRow(appreport.Record{Region: "ams", App: "foreign", Class: 1, Rank: top}),
		"oversize":      presenceRow(appreport.Record{Region: "iad", App: fleet.App(strings.Repeat("x", 64)), Class: 1, Rank: rank}),
		"class":         presenceRow(appreport.Record{Region: "iad", App: "class", Class: 33, Rank: rank}),
		"both":          presenceRow(appreport.Record{Region: "iad", App: "both", Class: 1, WithdrawnSince: 5, Rank: rank}),
		"without since": presenceRow(appreport.Record{Region: "iad", App: "neither", Rank: rank}),
	}
	w := record.Incarnation{Node: "g2", Boot: 1, Bits: 2}
	version := record.Sequence(0)
	for name, row := range rows {
		version++
		if got := withheldBy(ctx, t, db, shardTables("iad")[0], row, record.Position{Incarnation: w, Sequence: version}); got != (name != "good") {
			t.Errorf("%s: withheld %v", name, got)
		}
	}
	unknown := schema.Table{Name: "fleet_machines", Kind: record.Ranked, Key: []schema.Column{text("id")}, Columns: []schema.Column{integer("n")}, RankBy: []string{"n"}}.WithIDs()
	if !withheldBy(ctx, t, db, unknown, store.Row{record.Of("m"), record.Of(1)}, record.Position{Incarnation: w, Sequence: version + 1}) {
		t.Error("a table that global does not have was shown")
	}
	shown := 0
	snap, err := db.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = snap.Close() }()
	err = snap.Scan(tablePresence, nil, func(store.Row, record.Position, int64) error { shown++; return nil })
	if err != nil || shown != 1 {
		t.Errorf("%d rows shown, want 1 (%v)", shown, err)
	}
}

func withheldBy(ctx context.Context, t *testing.T, db store.Store, table schema.Table, row store.Row, p record.Position) bool {
	t.Helper()
	rec, err := table.Record(row, "")
	if err != nil {
		t.Fatal(err)
	}
	out, err := db.Push(ctx, []record.Changeset{{Incarnation: p.Incarnation, Sequence: p.Sequence, Records: []record.Record{rec}}})
	if err != nil || len(out) != 1 || out[0].Status != store.Applied {
		t.Fatalf("push %v: %v, %v", p, out, err)
	}
	return out[0].Withheld == 1
}

func TestQuestionsFindTheirShard(t *testing.T) {
	for _, shard := range []string{"", "iad"} {
		got, q, err := splitQuestion(joinQuestion(shard, []byte("what")))
		if got != shard || string(q) != "what" || err != nil {
			t.Errorf("shard %q came out as %q, %q, %v", shard, got, q, err)
		}
	}
	for _, bad := range []string{"", "\x02", "\x02\x05iad", "\x01\x00x"} {
		if _, _, err := splitQuestion([]byte(bad)); err == nil {
			t.Errorf("%q is a question", bad)
		}
	}
}

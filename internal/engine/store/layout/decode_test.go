package layout_test

import (
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

const testSchema = `
-- firebreak: owned by worker
CREATE TABLE machines (
	worker TEXT NOT NULL, id TEXT NOT NULL, app TEXT NOT NULL DEFAULT '', at TIMESTAMP, up BOOLEAN,
	PRIMARY KEY (worker, id)
);
CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT, n INTEGER NOT NULL DEFAULT 7);
-- firebreak: ranked by epoch
CREATE TABLE grants (id TEXT NOT NULL PRIMARY KEY, epoch INTEGER NOT NULL, owner BLOB);
-- firebreak: local
CREATE TABLE scratch (id INTEGER PRIMARY KEY, v);
`

// randomRow fits the columns of t, about half of them absent.
func randomRow(r *rand.Rand, t *layout.Table) store.Row {
	row := store.Row{}
	for range t.Key {
		row = append(row, record.Of(string(rune('a'+r.IntN(26)))))
	}
	for _, c := range t.Columns {
		switch {
		case r.IntN(2) == 0:
			row = append(row, c.Absent())
		case t.Affinity(c.Type) == schema.AffinityText:
			row = append(row, record.Of("x"))
		default:
			row = append(row, record.Of(r.IntN(9)))
		}
	}
	for _, at := range t.RankAt {
		row[at] = record.Of(r.IntN(9))
	}
	return row
}

func TestEncodeAndDecodeAgreeWithTheSchema(t *testing.T) {
	tables, err := sqlfile.ParseSQL(testSchema)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for _, s := range tables {
		tab := layout.NewTable(s)
		for range 200 {
			row := randomRow(r, tab)
			timestamp := record.TimestampOrder(7)
			want, err := s.Record(row, timestamp)
			if err != nil {
				t.Fatal(err)
			}
			got, err := tab.Encode(row, timestamp)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatal(diff)
			}
			back, more, canonical, err := tab.Decode(got, row[:len(s.Key)])
			if err != nil || !canonical || more != nil {
				t.Fatalf("canonical %v, more %x: %v", canonical, more, err)
			}
			if diff := cmp.Diff(row, back); diff != "" {
				t.Fatal(diff)
			}
		}
	}
}

func TestDecodeTellsWhatIsNotCanonical(t *testing.T) {
	tables, err := sqlfile.ParseSQL(testSchema)
	if err != nil {
		t.Fatal(err)
	}
	notes, grants := layout.NewTable(tables[1]), layout.NewTable(tables[2])
	key := []record.Value{record.Of("a")}
	n := notes.Stored[0]
	for _, c := range notes.Stored {
		if c.Name == "n" {
			n = c
		}
	}
	r := record.Record{Kind: record.Shared, Cells: record.AppendCell(nil, record.Cell{Column: n.ID, Value: n.Absent})}
	if _, _, canonical, err := notes.Decode(r, key); canonical || err != nil {
		t.Errorf("a cell that equals its absent value: canonical %v, %v", canonical, err)
	}
	stranger := record.Cell{Column: 1, Value: record.Of("x")}
	r.Cells = record.AppendCell(nil, stranger)
	row, more, canonical, err := notes.Decode(r, key)
	if !canonical || err != nil {
		t.Errorf("a cell of an unknown column: canonical %v, %v", canonical, err)
	}
	if diff := cmp.Diff(record.AppendCell(nil, stranger), more); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(store.Row{key[0], {}, record.Of(7)}, row); diff != "" {
		t.Error(diff)
	}
	g, err := grants.Encode(store.Row{key[0], record.Of(3), {}}, "")
	if err != nil {
		t.Fatal(err)
	}
	g.Order = record.TimestampOrder(1)
	if _, _, canonical, err := grants.Decode(g, key); canonical || err != nil {
		t.Errorf("a rank that is not that of its cells: canonical %v, %v", canonical, err)
	}
}

func TestColumnsThatIndexesNeed(t *testing.T) {
	tables, err := sqlfile.ParseSQL(`CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a, b, "C c", d, e, f, g AS (a || b), h AS (g || '!'));
		CREATE INDEX t_h ON t (h); CREATE INDEX t_c ON t ("c c" DESC) WHERE e IS NOT NULL`)
	if err != nil {
		t.Fatal(err)
	}
	tab := layout.NewTable(tables[0])
	if want := `UPDATE "t" SET "d" = ?, "f" = ? WHERE "id" = ?`; tab.UpdateUnindexed != want {
		t.Errorf("the update of the others is %s, want %s", tab.UpdateUnindexed, want)
	}
}

package schemarecord_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

// items is a table that uses every feature of a definition.
const items = `-- firebreak: owned by "My Node"
	CREATE TABLE Items (a TEXT COLLATE NOCASE, "My Node" TEXT NOT NULL, id INTEGER NOT NULL, n INT NOT NULL DEFAULT 3, g TEXT AS (a || ')') VIRTUAL,
		at TEXT DEFAULT (datetime('now')), b BLOB DEFAULT x'00ff', f REAL DEFAULT 1.0, s TEXT DEFAULT 'it''s <&>',
		PRIMARY KEY ("My Node", id), CONSTRAINT pos CHECK (n > 0));
	CREATE INDEX items_a ON items (a, n DESC) WHERE a <> ';';`

func parse(t *testing.T, sql string) schema.Table {
	t.Helper()
	tables, err := sqlfile.ParseSQL(sql)
	if err != nil {
		t.Fatal(err)
	}
	return tables[0]
}

func TestRowReadsBack(t *testing.T) {
	for _, sql := range []string{items, "CREATE TABLE t (k INTEGER NOT NULL PRIMARY KEY)", "CREATE TABLE t (k ANY PRIMARY KEY, v ANY) STRICT, WITHOUT ROWID"} {
		d := schemarecord.Definition{Number: 7, Made: 1}.WithTable(parse(t, sql))
		if diff := cmp.Diff(parse(t, sql), d.Table); diff != "" {
			t.Errorf("table (-want +got):\n%s", diff)
		}
		for _, d := range []schemarecord.Definition{d, d.Drop()} {
			got, err := schemarecord.Read(d.Row(), sqlfile.ParseSQL)
			if err != nil {
				t.Fatal(err)
			}
			for i := range d.Changes {
				if d.Changes[i].Exists() {
					d.Changes[i].SQL = ""
				}
			}
			if diff := cmp.Diff(d, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		}
	}
}

// If the order mattered, nodes would have different schemas permanently.
func TestSetIsTheSameInAnyOrder(t *testing.T) {
	first := schemarecord.Definition{Number: 1, Made: 5}.WithTable(parse(t, items))
	all := []schemarecord.Definition{first}
	for i, sql := range []string{strings.Replace(items, "n INT ", "m INT, n INT ", 1), strings.Replace(items, "id INTEGER", "id TEXT", 1), strings.NewReplacer("Items", "more", "ON items", "ON more").Replace(items)} {
		d := schemarecord.Definition{Number: 1, Made: int64(5 - i)}.WithTable(parse(t, sql))
		all = append(all, d, d.Drop())
		d.Number++
		all = append(all, d.Drop())
	}
	want := (&schemarecord.Set{}).With(all...)
	for seed := range seeded.Range(t, 50) {
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		got := (&schemarecord.Set{}).With(all[:3]...).With(all[2:]...)
		if diff := cmp.Diff(want.Assemble(), got.Assemble()); diff != "" || want.Hash() != got.Hash() {
			t.Fatalf("seed %d (-want +got):\n%s", seed, diff)
		}
	}
}

func TestOfTwoDefinitionsWithOneNumberTheOlderStands(t *testing.T) {
	old := schemarecord.Definition{Number: 1, Made: 5}.WithTable(parse(t, "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, v TEXT)"))
	for made, want := range map[int64]string{4: "w", 6: "v"} {
		other := schemarecord.Definition{Number: 1, Made: made}.WithTable(parse(t, "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, w TEXT)"))
		if got := (&schemarecord.Set{}).With(old, other).Assemble().Tables[0].Columns[0].Name; got != want {
			t.Errorf("beside one made at %d the column is %s, want %s", made, got, want)
		}
	}
}

func TestIdsOfFormerProgramsStay(t *testing.T) {
	table := parse(t, "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, v TEXT)")
	id := table.Identity(4)
	d := schemarecord.Definition{Table: schema.Table{ID: id}, Number: 1, Again: map[record.ColumnID]record.ColumnID{table.Columns[0].Identity(id, 0): 77}}.WithTable(table)
	got, err := schemarecord.Read(d.Row(), sqlfile.ParseSQL)
	if err != nil || got.Table.ID != id || got.Table.Columns[0].ID != 77 {
		t.Errorf("%+v, %v", got.Table, err)
	}
	got = got.Drop().WithTable(table)
	if got.Table.ID != id || got.Table.Columns[0].ID != 77 {
		t.Errorf("after a drop: %+v", got.Table)
	}
}

// Indexes that are repeatedly created under new names do not make a definition
// too large.
func TestOldChangesMakeRoom(t *testing.T) {
	const table = "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY, v TEXT);"
	d := schemarecord.Definition{Number: 1}
	for i := range 600 {
		d = d.WithTable(parse(t, table+fmt.Sprintf("CREATE INDEX i%d ON t (v) WHERE v <> '%s';", i, strings.Repeat("x", 500))))
	}
	row := d.Row()
	if n := len(row[4].Data); n > schemarecord.MaxBody || n < schemarecord.MaxBody/2 {
		t.Errorf("the definition has %d bytes", n)
	}
	if got, err := schemarecord.Read(row, sqlfile.ParseSQL); err != nil || got.Last(schemarecord.Part{What: schemarecord.Index, Name: "i598"}) == nil {
		t.Errorf("the latest changes are gone: %v", err)
	}
}

// If a table was dropped and created again in data format 5, there are two
// definitions. The existing table's definition is returned.
func TestADefinitionThatIsThereComesFirst(t *testing.T) {
	table := parse(t, "CREATE TABLE t (k TEXT NOT NULL PRIMARY KEY)")
	gone := schemarecord.Definition{Table: schema.Table{ID: table.Identity(0)}, Number: 9}.WithTable(table).Drop()
	there := schemarecord.Definition{Table: schema.Table{ID: table.Identity(2)}, Number: 3}.WithTable(table)
	if d, known := (&schemarecord.Set{}).With(gone, there).Matching(table); !known || d.Dropped {
		t.Errorf("%+v", d)
	}
}

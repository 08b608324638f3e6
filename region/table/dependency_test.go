package table_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/table"
)

// columnChoices has the values that the test writes, by table and in the order of its columns.
var columnChoices = map[string][][]any{
	table.Machines: {
		{"a", "b"}, {"m1", "m2"}, {"web", "db"}, {"started", "starting", "moved", "ended", "ended"}, {"", "moved"}, {"[]"}, {"[]"}, {""}, {"{}"},
		{"{}", `{"firebreak":{"shared":true}}`}, {1, 1, 2, 2, 3, 1<<63 - 1}, {0}, {"", "ams/c"},
	},
	table.Workers: {
		{"a", "b"}, {""}, {"[]"},
		{
			"", `{"free":1}`, `{"term":2}`, `{"firebreak":{"term":1}}`, `{"firebreak":{"term":1,"current":true}}`, `{"firebreak":{"term":2}}`,
			`{"firebreak":{"term":3,"term":1}}`, `{"firebreak":{},"firebreak":{"term":2}}`, `{"firebreak":{"\u0074erm":4}}`,
			`{"firebreak":{"term":2},"a":` + strings.Repeat("[", 1000) + strings.Repeat("]", 1000) + "}",
		},
		{"active", "draining"}, {""},
	},
}

// nextRow returns the key of a row and the row after a random write: nil, a new row, or the stored one
// with one other value.
func nextRow(rng *rand.Rand, t schema.Table, stored map[string][]record.Value) (key, row []record.Value) {
	choices := columnChoices[t.Name]
	for _, values := range choices {
		row = append(row, record.Of(pick(rng, values...)))
	}
	key = row[:len(t.Key)]
	if rng.IntN(20) == 0 {
		return key, nil
	}
	old := stored[nameOf(key)]
	if old == nil || t.Name == table.Workers {
		return key, row
	}
	at := rng.IntN(len(row))
	return key, slices.Concat(old[:at], row[at:at+1], old[at+1:])
}

// nameOf returns a key in the form of current.
func nameOf(key []record.Value) string {
	var parts []string
	for _, v := range key {
		parts = append(parts, v.Data)
	}
	return strings.Join(parts, " ")
}

// Each row that a write shows or hides in the view is one that the view's description names.
func TestTheDescriptionOfTheViewMissesNoChange(t *testing.T) {
	rng := rand.New(rand.NewPCG(seeded.First(t), 0))
	db := openTables(t)
	tables := slices.DeleteFunc(table.All(), func(t schema.Table) bool { return columnChoices[t.Name] == nil })
	stored := map[string][]record.Value{}
	var shown []string
	for step := range 5000 {
		tab := pick(rng, tables[0], tables[0], tables[1])
		key, after := nextRow(rng, tab, stored)
		name := nameOf(key)
		before := stored[name]
		stored[name] = after
		exec(t, db, "DELETE FROM "+tab.Name+" WHERE "+strings.Join(tab.Names()[:len(key)], " || ' ' || ")+" = ?", name)
		if after != nil {
			var args []any
			for _, v := range after {
				args = append(args, v.Any())
			}
			exec(t, db, "INSERT INTO "+tab.Name+" VALUES (?"+strings.Repeat(", ?", len(args)-1)+")", args...)
		}
		named := func(row string) bool {
			return row == name || slices.ContainsFunc(table.ViewDescriptions()[0].Dependencies, func(d schema.Dependency) bool {
				return d.Table == tab.Name && d.Matters(before, after) && (d.Shared == nil || strings.HasSuffix(row, " "+key[1].Data))
			})
		}
		now := current(t, db)
		if !slices.Equal(slices.DeleteFunc(shown, named), slices.DeleteFunc(slices.Clone(now), named)) {
			t.Fatalf("step %d: %v became %v, and changed other rows: %q", step, before, after, now)
		}
		shown = now
	}
}

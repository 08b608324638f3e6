package ddl

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/layout"
)

// table parses the table t with a key, the given columns, and the statements behind it.
func table(t *testing.T, columns string, more ...string) schema.Table {
	t.Helper()
	tables, err := sqlfile.ParseSQL("CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY" + columns + ");" + strings.Join(more, ";"))
	if err != nil {
		t.Fatal(err)
	}
	return tables[0]
}

func describe(all []Step) string {
	var out []string
	for _, s := range all {
		out = append(out, strings.TrimSpace(string(s.Act)+" "+s.Part.Name))
	}
	return strings.Join(out, ", ")
}

func TestStepsOfATableComeInAnOrderThatSQLiteAccepts(t *testing.T) {
	const index = "CREATE INDEX i ON t (a)"
	for _, c := range []struct {
		name       string
		have, want schema.Table
		steps      string
	}{
		{"nothing changes", table(t, ", a", index), table(t, ", a", index), ""},
		{"a column comes before its index", table(t, ""), table(t, ", a", index), "add column a"},
		{"then the index", table(t, ", a"), table(t, ", a", index), "create index i"},
		{"an index goes before its column", table(t, ", a", index), table(t, ""), "drop index i"},
		{"so does a generated column", table(t, ", a, g AS (a)"), table(t, ""), "drop generated column g"},
		{"then the column", table(t, ", a"), table(t, ""), "drop column a"},
		{"a changed index goes first", table(t, ", a", index), table(t, ", a", "CREATE INDEX i ON t (a, id)"), "drop index i"},
		{"another type is another column", table(t, ", a TEXT"), table(t, ", a INTEGER"), "drop column a"},
		{"NOT NULL without a default", table(t, ""), table(t, ", a NOT NULL"), "make table anew"},
		{"a stored column", table(t, ", a"), table(t, ", a, g AS (a) STORED"), "make table anew"},
	} {
		if got := describe(stepsOf(layout.NewTable(c.have), c.want)); got != c.steps {
			t.Errorf("%s: got %q, want %q", c.name, got, c.steps)
		}
	}
}

func TestTablesAreHiddenAndShownButNeverDropped(t *testing.T) {
	mine := table(t, "")
	namesake := mine
	namesake.ID++
	file := func(hidden bool) []*layout.Table {
		in := layout.NewTable(mine)
		in.User, in.Hidden = true, hidden
		return []*layout.Table{in}
	}
	wanted, dropped := schemarecord.Schema{Tables: []schema.Table{mine}}, schemarecord.Schema{Hidden: []schema.Table{mine}}
	for _, c := range []struct {
		name     string
		have     []*layout.Table
		want     schemarecord.Schema
		withheld bool // records of the table have arrived
		steps    string
	}{
		{"new", nil, wanted, false, "create table"},
		{"dropped", file(false), dropped, false, "hide table"},
		{"hidden", file(true), dropped, false, ""},
		{"back", file(true), wanted, false, "show table"},
		{"its name is needed", file(false), schemarecord.Schema{Tables: []schema.Table{namesake}}, false, "hide table"},
		{"dropped before it arrived", nil, dropped, false, ""},
		{"the same, with records to keep", nil, dropped, true, "create table"},
	} {
		got := describe(steps(layout.NewTableSet(1, c.have), c.want, map[record.TableID]bool{mine.ID: c.withheld}))
		if got != c.steps {
			t.Errorf("%s: got %q, want %q", c.name, got, c.steps)
		}
	}
}

func TestOnlyStepsOnLargeTablesWaitForTheirNodesTurn(t *testing.T) {
	step, since := Step{Act: schemaplan.CreateIndex, Table: &layout.Table{}}, time.Unix(1, 0)
	wait := func(node record.Node, rows int64, requested bool) time.Duration {
		s := New(Config{Node: node, Stagger: time.Hour}, nil)
		s.pending[step.id()], s.requested[step.id()] = &pendingStep{since: since, rows: rows}, requested
		return s.dueAt(step).Sub(since)
	}
	if small, own := wait("w1", smallTable, false), wait("w1", smallTable+1, true); small != 0 || own != 0 {
		t.Errorf("a small table waits %v, and the node of the load %v", small, own)
	}
	first, second := wait("w1", smallTable+1, false), wait("w2", smallTable+1, false)
	if first == second || min(first, second) <= 0 || max(first, second) >= time.Hour {
		t.Errorf("two nodes wait %v and %v, want different times within the hour", first, second)
	}
}

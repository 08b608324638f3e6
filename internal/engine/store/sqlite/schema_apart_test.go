package sqlite_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
)

// apply loads files as 'schema apply' does.
func (r *region) apply(n record.Node, sql string) ddl.Plan {
	r.tb.Helper()
	tables, err := sqlfile.ParseSQL(sql)
	if err != nil {
		r.tb.Fatal(err)
	}
	p, err := r.nodes[n].LoadSchema(r.tb.Context(), ddl.Load{Tables: tables, Drop: sqlfile.Drops([]sqlfile.File{{SQL: sql}}), Whole: true})
	if err != nil {
		r.tb.Fatal(err)
	}
	return p
}

// conflicts returns what a node reports as overruled in table t.
func (r *region) conflicts(n record.Node) string {
	r.tb.Helper()
	r.settle()
	s, err := r.nodes[n].SchemaStatus(r.tb.Context())
	if err != nil {
		r.tb.Fatal(err)
	}
	return strings.Join(s.Conflicts["t"], "; ")
}

func tableWith(columns ...string) string {
	return "CREATE TABLE t (" + strings.Join(append([]string{"id TEXT NOT NULL PRIMARY KEY"}, columns...), ", ") + ");"
}

func TestMissingFileDropsNoTableAtAnyNode(t *testing.T) {
	const local = "-- firebreak: local\nCREATE TABLE scratch (note TEXT);"
	r := newRegion(t, "w1", "w2")
	r.load("w1", tableWith()+"\n"+local)
	r.exec("w1", "INSERT INTO t VALUES ('a')")
	r.exec("w1", "INSERT INTO scratch VALUES ('b')")
	r.heal()
	r.load("w1", "")
	r.stop("w1")
	r.start("w1")
	for n, missing := range map[record.Node]int{"w1": 2, "w2": 1} {
		if p := r.apply(n, ""); len(p.Steps) != 0 || len(p.Notes) != missing || !strings.Contains(p.Notes[0].String(), "--drop t ") {
			t.Errorf("%s: steps %v, notes %v", n, p.Steps, p.Notes)
		}
	}
	r.load("w2", "DROP TABLE IF EXISTS t") // its files never had this table, so the statement is about an earlier one
	r.heal()
	r.all("SELECT id FROM t", `[["a"]]`)
	same(t, "local rows", `[["b"]]`, fmt.Sprint(query(t, r.nodes["w1"], "SELECT note FROM scratch")))

	r.apply("w2", "DROP TABLE IF EXISTS t")
	r.heal()
	if s, err := r.nodes["w1"].SchemaStatus(t.Context()); err != nil || len(s.Idle) != 0 {
		t.Errorf("idle %v, %v", s.Idle, err)
	}
	r.load("w1", "DROP TABLE IF EXISTS scratch")
	r.all("SELECT name FROM sqlite_schema WHERE name IN ('t', 'scratch')", "[]")
}

func TestLocalTableThatSQLHasDroppedReturnsWithItsFile(t *testing.T) {
	const local = "-- firebreak: local\nCREATE TABLE scratch (note TEXT);"
	r := newRegion(t, "w1")
	r.load("w1", local)
	r.load("w1", "")
	if _, _, err := r.nodes["w1"].Exec(t.Context(), localRequest("DROP TABLE scratch")); err != nil {
		t.Fatal(err)
	}
	r.load("w1", local)
	r.all("SELECT count(*) FROM scratch", "[[0]]")
}

// The node "wins" changes the table more often than "loses", so its definition has the higher number.
// "saw" has only received the losing definition.
func TestDefinitionsMadeApartAreAConflictUntilFilesSettleIt(t *testing.T) {
	const drop, index = "DROP TABLE IF EXISTS t;", "CREATE INDEX i ON t (id);"
	base := tableWith("a TEXT")
	for name, c := range map[string]struct {
		base, loses, wins, conflict string
		wanted, columns             string
	}{
		"both columns":       {base, tableWith("a TEXT", "b TEXT"), tableWith("a TEXT", "c TEXT"), "column b as loses defined it", tableWith("a TEXT", "b TEXT", "c TEXT"), "a b c id"},
		"the winner's":       {base, tableWith("a TEXT", "b TEXT"), tableWith("a TEXT", "c TEXT"), "column b as loses defined it", tableWith("a TEXT", "c TEXT"), "a c id"},
		"two types":          {base, tableWith("a TEXT", "b TEXT"), tableWith("a TEXT", "b INTEGER"), "column b as loses defined it", tableWith("a TEXT", "b INTEGER"), "a b id"},
		"drop of a column":   {base, tableWith(), base, "the drop of column a on loses", tableWith(), "id"},
		"column stays":       {base, tableWith(), base, "the drop of column a on loses", base, "a id"},
		"drop of the table":  {base, drop, base, "the drop of table t on loses", drop, ""},
		"table stays":        {base, drop, base, "the drop of table t on loses", base, "a id"},
		"two CHECKs":         {"", tableWith("CHECK (id <> '')"), tableWith(), "table t as loses defined it", tableWith(), "id"},
		"two keys":           {"", "CREATE TABLE t (n INTEGER NOT NULL PRIMARY KEY)", base, "another kind or key", base, "a id"},
		"the same change":    {base, tableWith("a TEXT", "b TEXT"), tableWith("a TEXT", "b TEXT"), "", "", "a b id"},
		"one is further on":  {base, tableWith("a TEXT", "b TEXT"), tableWith("a TEXT", "b TEXT", "c TEXT"), "", "", "a b c id"},
		"the same new table": {"", base, base, "", "", "a id"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegion(t, "wins", "loses", "saw")
			r.load("wins", c.base)
			r.heal()
			r.load("loses", c.base)
			r.load("loses", c.loses)
			r.load("wins", c.wins+index)
			r.load("wins", c.wins)
			pull(t, r.nodes["saw"], r.nodes["loses"])
			r.settle()
			r.heal()
			r.stop("loses")
			r.start("loses")
			r.load("loses", c.loses) // as at each start
			for _, n := range r.names[1:] {
				if got := r.conflicts(n); !strings.Contains(got, c.conflict) || (got == "") != (c.conflict == "") {
					t.Errorf("%s reports %q, want %q", n, got, c.conflict)
				}
			}
			r.apply("saw", "")
			if got := r.conflicts("saw"); !strings.Contains(got, c.conflict) {
				t.Errorf("files without the table have ended the conflict")
			}
			r.apply("saw", c.wanted)
			r.heal()
			for _, n := range r.names {
				if got := r.conflicts(n); got != "" {
					t.Errorf("%s still reports %q", n, got)
				}
			}
			r.all("SELECT coalesce(group_concat(name, ' ' ORDER BY name), '') FROM pragma_table_info('t')", fmt.Sprintf("[[%q]]", c.columns))
			r.equal()
		})
	}
}

// Every node makes some of the changes, and one misses most of them.
func TestSuccessiveChangesAreNoConflict(t *testing.T) {
	r := newRegion(t, "w1", "w2", "away")
	last := ""
	for i, sql := range []string{
		tableWith("a TEXT"), tableWith("a TEXT", "b TEXT") + "CREATE INDEX i ON t (a);", tableWith("a TEXT", "b TEXT") + "CREATE INDEX i ON t (b);",
		tableWith("b TEXT"), tableWith("a INTEGER", "b TEXT"), "DROP TABLE IF EXISTS t", tableWith("c TEXT CHECK (c <> '')"),
		"DROP TABLE IF EXISTS t", "CREATE TABLE t (n INTEGER NOT NULL PRIMARY KEY)",
	} {
		n, other := r.names[i%2], r.names[1-i%2]
		r.apply(n, last)
		r.apply(n, sql)
		last = sql
		pull(t, r.nodes[other], r.nodes[n])
		if i%4 == 0 {
			pull(t, r.nodes["away"], r.nodes[n])
		}
		for _, n := range r.names {
			if got := r.conflicts(n); got != "" {
				t.Errorf("after %s, %s reports %q", sql, n, got)
			}
		}
	}
}

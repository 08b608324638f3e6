package sqlite_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
)

// What other nodes have loaded counts too.
func TestChangesBesideOtherNodesFiles(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	r.load("w1", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT)")
	r.heal()
	r.load("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT)")
	r.load("w2", "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT); CREATE INDEX theirs ON t (a)")
	r.heal()
	for files, rule := range map[string]schema.Rule{
		"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY)":                                                                                              schema.RuleColumnUsed,
		"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT); CREATE TABLE theirs (id TEXT NOT NULL PRIMARY KEY)":                                  schema.RuleNameTaken,
		"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT); CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, x TEXT); CREATE INDEX theirs ON u (x)": schema.RuleNameTaken,
		"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT);\n-- firebreak: local\nCREATE TABLE theirs (id TEXT NOT NULL PRIMARY KEY)":            schema.RuleNameTaken,
		"CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT, theirs TEXT NOT NULL)":                                                                schema.RuleNewNotNull,
	} {
		err := r.tryLoad("w1", files)
		if ref, ok := errors.AsType[*schema.Refusal](err); !ok || ref.Rule != rule {
			t.Errorf("%s\nrefused with %v, want %s", files, err, rule)
		}
	}
	wide := "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT"
	for i := range schema.MaxColumns - 1 {
		wide += fmt.Sprintf(", c%d", i)
	}
	err := r.tryLoad("w1", wide+")")
	if ref, ok := errors.AsType[*schema.Refusal](err); !ok || ref.Rule != schema.RuleLimit && ref.Rule != schema.RuleColumns {
		t.Errorf("too many columns: %v", err)
	}
}

func TestLocalTableOfFilesIsOfThisNodeAlone(t *testing.T) {
	r := newRegion(t, "w1", "w2")
	const local = "-- firebreak: local\nCREATE TABLE seen (k TEXT PRIMARY KEY, run INTEGER); CREATE UNIQUE INDEX seen_run ON seen (run);"
	r.load("w1", local)
	c := r.exec("w1", "INSERT INTO seen VALUES ('a', 1)")
	if c.Records != 0 {
		t.Errorf("a row of a local table made %d records", c.Records)
	}
	r.heal()
	same(t, "tables at w2", "[[0]]", fmt.Sprint(query(t, r.nodes["w2"], "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'seen%'")))
	if ref, ok := errors.AsType[*schema.Refusal](r.tryLoad("w1", strings.Replace(local, "run INTEGER", "run TEXT", 1))); !ok || ref.Rule != schema.RuleLocalChange {
		t.Errorf("a changed local table: %v", ref)
	}
	r.load("w1", "DROP TABLE IF EXISTS seen")
	r.all("SELECT count(*) FROM sqlite_schema WHERE name LIKE 'seen%'", "[[0]]")
}

// A new name is a new column: the plan says so, and how to take the values along.
func TestPlanTellsHowToRename(t *testing.T) {
	const disks = "CREATE TABLE disks (id TEXT NOT NULL PRIMARY KEY, title TEXT)"
	is := strings.Replace(disks, "title", "label", 1)
	r := newRegion(t, "w1")
	r.load("w1", disks)
	r.exec("w1", "INSERT INTO disks VALUES ('a', 'first')")
	p, err := r.nodes["w1"].PlanSchema(t.Context(), ddl.Load{Tables: parse(t, is)})
	if err != nil || len(p.Notes) != 1 {
		t.Fatalf("%v, %v", p.Notes, err)
	}
	_, do, _ := strings.Cut(p.Notes[0].Text, "load the files with both columns, run ")
	sql, _, ok := strings.Cut(do, ", then load them without title")
	if !ok {
		t.Fatal(p.Notes)
	}
	r.load("w1", strings.Replace(disks, "title", "title TEXT, label", 1))
	r.exec("w1", sql)
	r.load("w1", is)
	r.all("SELECT * FROM disks", `[["a" "first"]]`)

	r.load("w1", strings.Replace(is, "disks", "volumes", 1)) // a renamed table stays beside the new one
	r.all("SELECT * FROM disks", `[["a" "first"]]`)
}

package schemaplan_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemarecord"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
)

func parseFiles(t *testing.T, sql string) []schema.Table {
	t.Helper()
	out, err := sqlfile.ParseSQL(sql)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// planned plans a load of files where was is loaded, here and nowhere else.
func planned(t *testing.T, was, is string) (schemaplan.Plan, error) {
	t.Helper()
	now, loaded := &schemarecord.Set{}, parseFiles(t, was)
	for _, tab := range loaded {
		if tab.Kind != 0 {
			now = now.With(schemarecord.Definition{Number: 1}.WithTable(tab))
		}
	}
	return schemaplan.Make(schemaplan.Load{Files: parseFiles(t, is), Drop: sqlfile.Drops([]sqlfile.File{{SQL: is}}), Loaded: loaded, Now: now})
}

// The rules for changes of a schema.
func TestChangesAreAllowedOrRefusedByRule(t *testing.T) {
	const base = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT, n INTEGER NOT NULL DEFAULT 1, g TEXT AS (a) VIRTUAL, CHECK (n > 0)); CREATE INDEX t_a ON t (a);"
	edit := func(old, new string) string { return strings.Replace(base, old, new, 1) }
	for _, c := range []struct {
		is   string
		rule schema.Rule // empty: allowed
		acts []schemaplan.Act
	}{
		{is: base},
		{is: "-- a comment\r\n" + edit("CREATE TABLE t", "CREATE TABLE T")},
		{is: edit("a TEXT,", "a TEXT, b TEXT,"), acts: []schemaplan.Act{schemaplan.AddColumn}},
		{is: edit("a TEXT,", "a TEXT, b TEXT NOT NULL DEFAULT '',"), acts: []schemaplan.Act{schemaplan.AddColumn}},
		{is: edit("a TEXT,", "a TEXT, b TEXT AS (n) ,"), acts: []schemaplan.Act{schemaplan.AddComputed}},
		{is: edit("CREATE INDEX t_a ON t (a);", "DROP INDEX IF EXISTS t_a;"), acts: []schemaplan.Act{schemaplan.DropIndex}},
		{is: edit("ON t (a)", "ON t (a, n)"), acts: []schemaplan.Act{schemaplan.CreateIndex}},
		{is: edit(", g TEXT AS (a) VIRTUAL", ""), acts: []schemaplan.Act{schemaplan.DropComputed}},
		{is: base + "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY)", acts: []schemaplan.Act{schemaplan.CreateTable}},
		{is: base + "\n-- firebreak: local\nCREATE TABLE u (id)", acts: []schemaplan.Act{schemaplan.CreateLocal}},
		{is: ""},
		{is: "DROP TABLE IF EXISTS t", acts: []schemaplan.Act{schemaplan.DropTable}},

		{is: edit("a TEXT,", "a TEXT, b TEXT NOT NULL,"), rule: schema.RuleNewNotNull},
		{is: edit("a TEXT,", "a TEXT, b TEXT DEFAULT (datetime('now')),"), rule: schema.RuleNewExpression},
		{is: edit("a TEXT,", "a TEXT, b TEXT AS (n) STORED,"), rule: schema.RuleNewStored},
		{is: edit("a TEXT,", "a TEXT, b TEXT CHECK (b <> ''),"), rule: schema.RuleCheckChange},
		{is: edit("n > 0", "n > 1"), rule: schema.RuleCheckChange},
		{is: edit(", CHECK (n > 0)", ""), rule: schema.RuleCheckChange},
		{is: edit("a TEXT,", "a INTEGER,"), rule: schema.RuleColumnChange},
		{is: edit("a TEXT,", "a TEXT COLLATE NOCASE,"), rule: schema.RuleColumnChange},
		{is: edit("a TEXT,", "a TEXT DEFAULT 'x',"), rule: schema.RuleColumnChange},
		{is: edit("n INTEGER NOT NULL DEFAULT 1", "n INTEGER DEFAULT 1"), rule: schema.RuleColumnChange},
		{is: edit("g TEXT AS (a) VIRTUAL", "g TEXT"), rule: schema.RuleColumnChange},
		{is: edit("AS (a)", "AS (a || a)"), rule: schema.RuleGeneratedChange},
		{is: edit("id TEXT NOT NULL PRIMARY KEY", "id INTEGER NOT NULL PRIMARY KEY"), rule: schema.RuleKeyChange},
		{is: edit("CHECK (n > 0)", "CHECK (n > 0), PRIMARY KEY (id, n)"), rule: "-"}, // two keys: SQLite's own refusal
		{is: "-- firebreak: owned by id\n" + base, rule: schema.RuleKindChange},
		{is: "-- firebreak: local\n" + base, rule: schema.RuleKindChange},
		{is: "-- firebreak: ranked by n\n" + base, rule: schema.RuleRanked},
		{is: edit(");", ") WITHOUT ROWID;"), rule: schema.RuleOptionChange},
		{is: edit(");", ") STRICT;"), rule: schema.RuleOptionChange},
		{is: base + "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, a TEXT);\n-- firebreak: local\nCREATE TABLE t_b (id)", acts: []schemaplan.Act{schemaplan.CreateTable, schemaplan.CreateLocal}},
	} {
		if c.rule == "-" {
			if _, err := sqlfile.ParseSQL(c.is); err == nil {
				t.Errorf("%s: taken", c.is)
			}
			continue
		}
		p, err := planned(t, base, c.is)
		ref, _ := errors.AsType[*schema.Refusal](err)
		if c.rule != "" {
			if ref == nil || ref.Rule != c.rule || ref.Remedy == "" {
				t.Errorf("%s\nrefused with %v, want rule %s and what to do instead", c.is, err, c.rule)
			}
			continue
		}
		var acts []schemaplan.Act
		for _, s := range p.Steps {
			acts = append(acts, s.Act)
		}
		if err != nil || !slices.Equal(acts, c.acts) {
			t.Errorf("%s\nplans %v, want %v: %v", c.is, acts, c.acts, err)
		}
	}
}

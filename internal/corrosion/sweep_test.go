package corrosion

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/lab/corrosiontest"
)

const services = `CREATE TABLE services (node TEXT NOT NULL, id INTEGER NOT NULL, region TEXT, PRIMARY KEY (node, id));
	CREATE INDEX by_region ON services (region)`

// mockTable returns the table services of a new mock, with the given number of rows.
func mockTable(t *testing.T, rows int) (*corrosiontest.Agent, *table) {
	t.Helper()
	mock := corrosiontest.Start(t, corrosiontest.Config{Schema: services})
	fill(mock, rows)
	a, err := NewAgent(AgentConfig{URL: mock.URL(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	all, err := readDefinitions(t.Context(), a)
	if err != nil || len(all) != 1 {
		t.Fatalf("%v, %v", all, err)
	}
	return mock, &table{db: a, definition: all["services"], columns: []string{"node", "id", "region"}, keys: 2}
}

func fill(mock *corrosiontest.Agent, rows int) {
	mock.Exec("INSERT OR IGNORE INTO services WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT 'n', i, 'iad' FROM n", record.Of(rows))
}

func TestSweepWaitsWhileASourceGetsItsRowsBack(t *testing.T) {
	source, from := mockTable(t, 0)
	_, to := mockTable(t, 200)
	m := newMirror(Config{}.withDefaults(), pair{from: from, to: to})
	for _, step := range []struct{ rows, spared int }{{0, 200}, {100, 100}, {100, 100}, {190, 10}, {195, 5}, {195, 5}, {200, 0}} {
		fill(source, step.rows)
		changed, err := m.sweep(t.Context())
		if err != nil || m.spared != step.spared || changed+m.spared != 200-step.rows {
			t.Errorf("with %d rows: %d held, %d changed, %v; want %d held", step.rows, m.spared, changed, err, step.spared)
		}
	}
}

func TestOnlyAnAnnouncedDeleteRemovesAMarkedRow(t *testing.T) {
	_, from := mockTable(t, 0) // it has lost its disk since the events
	target, to := mockTable(t, 2)
	m := newMirror(Config{}.withDefaults(), pair{from: from, to: to})
	m.backlog.mark(keyOf(values("n", 1)), false)
	m.backlog.mark(keyOf(values("n", 2)), true)
	err := m.drain(t.Context())
	if left := fmt.Sprint(target.Rows("SELECT id FROM services")); err != nil || left != "[[1]]" {
		t.Errorf("%s are left, %v", left, err)
	}
}

// Another writer may take a row over between a follower's read and its write.
func TestStatementsSpareARowOutsideOfTheFilter(t *testing.T) {
	mock, to := mockTable(t, 1)
	to.filter = "region = 'ams' OR region = 'fra'"
	err := to.db.exec(t.Context(), []statement{to.upsert(values("n", 1, "ams"), true), to.remove(keyOf(values("n", 1)))})
	if left := fmt.Sprint(mock.Rows("SELECT region FROM services")); err != nil || left != `[["iad"]]` {
		t.Errorf("%s are left, %v", left, err)
	}
}

// explaining is a database that records the plan of each query.
type explaining struct {
	database
	plan *string
}

func (e explaining) query(ctx context.Context, s statement) ([][]record.Value, error) {
	rows, err := e.database.query(ctx, sqlOf("EXPLAIN QUERY PLAN "+string(s.sql), s.args...))
	*e.plan = fmt.Sprint(rows)
	return nil, err
}

func TestLookupUsesTheWholeKey(t *testing.T) {
	_, table := mockTable(t, 1)
	var plan string
	table.db, table.filter = explaining{table.db, &plan}, "region = 'iad'"
	if _, err := table.lookup(t.Context(), []key{keyOf(values("a", 1)), keyOf(values("b", 2))}); err != nil || !strings.Contains(plan, "(node=? AND id=?)") {
		t.Errorf("%s, %v", plan, err)
	}
}

func TestDefinitionFindsKeyAndComputedColumns(t *testing.T) {
	d := parseDefinition("t", `CREATE TABLE "t" ([a b] NUMERIC(10, 2) DEFAULT (CAST(1 AS TEXT)), -- PRIMARY KEY (x),
		"check" INT GENERATED ALWAYS AS (1) STORED, c VARCHAR(3) CHECK (c <> 'as'), CONSTRAINT k PRIMARY KEY (c DESC, "a b"), CHECK (c > 0))`)
	if got, want := fmt.Sprintf("%q %v", d.key, d.columns), `["c" "a b"] [{a b 2 false true} {check 2 true true} {c 1 false false}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDefinition(f *testing.F) {
	for _, seed := range []string{services, "", "(", "(,)", "(PRIMARY KEY", "(PRIMARY KEY (,", "(a", "CREATE VIRTUAL TABLE t USING m"} {
		f.Add(seed)
	}
	f.Fuzz(func(_ *testing.T, sql string) { parseDefinition("t", sql).source("u") })
}

// refusing is a database that refuses the transactions for which refuses returns true.
type refusing struct {
	database
	refuses func([]statement) bool
}

func (r refusing) exec(ctx context.Context, statements []statement) error {
	if r.refuses(statements) {
		return &refusal{reason: "not now"}
	}
	return r.database.exec(ctx, statements)
}

func TestATargetThatTakesNoWritesRefusesNoRow(t *testing.T) {
	_, from := mockTable(t, 50)
	_, to := mockTable(t, 0)
	requests := 0
	to.db = refusing{to.db, func([]statement) bool { requests++; return true }}
	m := newMirror(Config{}.withDefaults(), pair{from: from, to: to})
	if _, err := m.sweep(t.Context()); err == nil || len(m.refused) > 0 || requests > 2 {
		t.Errorf("%d rows are refused after %d requests, %v", len(m.refused), requests, err)
	}
}

func TestAllRefusedRowsFollowOnceTheTargetTakesSome(t *testing.T) {
	_, from := mockTable(t, 3*retriedRows)
	target, to := mockTable(t, 0)
	full := true
	to.db = refusing{to.db, func(s []statement) bool { return full && len(s[0].args) > 0 }}
	m := newMirror(Config{}.withDefaults(), pair{from: from, to: to})
	if _, err := m.sweep(t.Context()); err != nil || len(m.refused) != 3*retriedRows {
		t.Fatalf("%d rows are refused, %v", len(m.refused), err)
	}
	full = false
	for due := true; due; due = m.backlog.takeSweep() {
		if _, err := m.sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if rows := target.Rows("SELECT count(*) FROM services")[0][0].Int; rows != 3*retriedRows {
		t.Errorf("the target has %d rows", rows)
	}
}

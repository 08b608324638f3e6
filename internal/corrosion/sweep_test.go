package corrosion

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/corrosiontest"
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

// mockMirror returns a mirror whose target is a mock too, in place of a node.
func mockMirror(t *testing.T, from, to *table) *mirror {
	t.Helper()
	p := pair{from: from, to: to, agreed: newAgreements(to.db, "services")}
	if _, err := to.db.exec(t.Context(), []statement{p.agreed.create(), sqlOf(createVersions)}); err != nil {
		t.Fatal(err)
	}
	return newMirror(Config{UndoFile: filepath.Join(t.TempDir(), "undo")}.withDefaults(), p)
}

// agreedMirror returns a mirror that has copied some rows, which its source has then lost.
func agreedMirror(t *testing.T, rows int) (m *mirror, source, target *corrosiontest.Agent) {
	t.Helper()
	source, from := mockTable(t, rows)
	target, to := mockTable(t, 0)
	m = mockMirror(t, from, to)
	if _, err := m.sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	source.Exec("DELETE FROM services")
	return m, source, target
}

func fill(mock *corrosiontest.Agent, rows int) {
	mock.Exec("INSERT OR IGNORE INTO services WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT 'n', i, 'iad' FROM n", record.Of(rows))
}

func TestSweepWaitsWhileASourceGetsItsRowsBack(t *testing.T) {
	m, source, _ := agreedMirror(t, 200)
	for _, step := range []struct{ rows, spared int }{{0, 200}, {100, 100}, {100, 100}, {190, 10}, {195, 5}, {195, 5}, {200, 0}} {
		fill(source, step.rows)
		changed, err := m.sweep(t.Context())
		if err != nil || m.spared != step.spared || changed+m.spared != 200-step.rows {
			t.Errorf("with %d rows: %d held, %d changed, %v; want %d held", step.rows, m.spared, changed, err, step.spared)
		}
	}
}

func TestOnlyAnAnnouncedDeleteRemovesAMarkedRow(t *testing.T) {
	m, _, target := agreedMirror(t, 2)
	m.backlog.mark(keyOf(values("n", 1)), false)
	m.backlog.mark(keyOf(values("n", 2)), true)
	err := m.drain(t.Context())
	if left := fmt.Sprint(target.Rows("SELECT id FROM services")); err != nil || left != "[[1]]" {
		t.Errorf("%s are left, %v", left, err)
	}
}

func TestOnlyOldTombstonesAreForgotten(t *testing.T) {
	m, _, target := agreedMirror(t, 2)
	m.allowShrink = true
	for _, want := range []int64{2, 1} {
		if _, err := m.sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := target.Rows("SELECT count(*) FROM _agreed_services WHERE key < x'ff'")[0][0].Int; got != want {
			t.Errorf("%d tombstones, want %d", got, want)
		}
		target.Exec("UPDATE _agreed_services SET stamp = 1 WHERE key = (SELECT min(key) FROM _agreed_services)")
	}
}

// Nodes store digests, so a later release must compute the same ones.
func TestDigestIsStable(t *testing.T) {
	h := hasher{{record.Of("id"), 0, record.Value{}}, {record.Of("n"), 1, record.Int(7)}}
	if got := fmt.Sprint(h.digest(values("a", 1.5)), h.digest(values("a", 7)) == h[:1].digest(values("a"))); got != "-414347693602002555 true" {
		t.Errorf("got %s", got)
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
	if got, want := fmt.Sprintf("%q %v", d.key, d.columns), `["c" "a b"] [{a b 2 false} {check 2 true} {c 1 false}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzDefinition(f *testing.F) {
	for _, seed := range []string{services, "", "(", "(,)", "(PRIMARY KEY", "(PRIMARY KEY (,", "(a", "CREATE VIRTUAL TABLE t USING m"} {
		f.Add(seed)
	}
	f.Fuzz(func(_ *testing.T, sql string) { parseDefinition("t", sql).source("u", []string{"id"}, nil) })
}

// refusing is a database that refuses the transactions for which refuses returns true.
type refusing struct {
	database
	refuses func([]statement) bool
}

func (r refusing) exec(ctx context.Context, statements []statement) ([]int64, error) {
	if r.refuses(statements) {
		return nil, &refusal{reason: "not now"}
	}
	return r.database.exec(ctx, statements)
}

func TestATargetThatTakesNoWritesRefusesNoRow(t *testing.T) {
	_, from := mockTable(t, 50)
	_, to := mockTable(t, 0)
	requests := 0
	m := mockMirror(t, from, to)
	to.db = refusing{to.db, func([]statement) bool { requests++; return true }}
	if _, err := m.sweep(t.Context()); err == nil || len(m.refused) > 0 || requests > 2 {
		t.Errorf("%d rows are refused after %d requests, %v", len(m.refused), requests, err)
	}
}

func TestAllRefusedRowsFollowOnceTheTargetTakesSome(t *testing.T) {
	_, from := mockTable(t, 3*retriedRows)
	target, to := mockTable(t, 0)
	full := true
	m := mockMirror(t, from, to)
	to.db = refusing{to.db, func(s []statement) bool {
		return full && strings.HasPrefix(string(s[len(s)-1].sql), "INSERT INTO `services`")
	}}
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

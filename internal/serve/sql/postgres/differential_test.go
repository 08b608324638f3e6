//go:build integration

package postgres_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestStatementsGivePostgreSQLsResultOrAnError(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	theirURL := startPostgreSQL(t, vmsInPostgreSQL+insertVMs)
	node := serveNode(t)
	node.connect().run(insertVMs)
	mixed, router := serveVMs(t)
	mixed.run(mixFormats)
	for name, connect := range drivers {
		t.Run(name, func(t *testing.T) {
			theirs := connect(t, theirURL)
			ours := connect(t, node.url("fleet"))
			compareDrawn(t, ours, theirs, "statement", 1000, 97)
			compareDrawn(t, ours, theirs, "refusable", 100, 0)
			compareDrawn(t, connect(t, router.url("merged")), theirs, "merged", 200, 97)
		})
	}
	t.Run("the reference lists the differences", func(t *testing.T) {
		checkDifferences(t, drivers["pgx untyped"](t, node.url("fleet")), drivers["pgx untyped"](t, theirURL))
	})
}

// readsItsOwnChanges matches a write with a subquery after SET or RETURNING. That is one of the listed
// [differences], and the grammar cannot avoid it.
var readsItsOwnChanges = regexp.MustCompile(` (SET|RETURNING) .*SELECT `)

// compareDrawn compares n statements of a kind of the grammar. The port must answer a percentage of the valid ones.
func compareDrawn(t *testing.T, ours, theirs querier, kind string, n, percent int) {
	var count, valid, answered int
	for seed := range seeded.Range(t, n) {
		statement, args := drawStatement(kind, seed)
		if readsItsOwnChanges.MatchString(statement) {
			continue
		}
		want, theirErr := theirs.outcome(t, statement, args...)
		got, err := ours.outcome(t, statement, args...)
		if count++; theirErr == nil {
			valid++
		}
		switch {
		case err != nil && theirErr == nil:
			t.Logf("seed %d is refused: %s %v: %v", seed, statement, args, err)
		case err != nil:
		case theirErr != nil || got != want:
			t.Errorf("seed %d: %s %#v\n got %s\nwant %s, %v", seed, statement, args, got, want, theirErr)
		default:
			answered++
		}
	}
	t.Logf("of %d statements PostgreSQL answers %d, and the port %d", count, valid, answered)
	if valid < count*85/100 || answered < valid*percent/100 {
		t.Error("too few statements are answered")
	}
}

// differences has an example for each statement of the reference about SQLite's dialect.
var differences = []struct{ listed, sql, ours string }{
	{"`CAST` to its own types", "SELECT CAST(1.9 AS INTEGER), CAST('x' AS INTEGER)", "[1][0]"},
	{"integer division", "SELECT sum(id) / 2 FROM vms", "[7]"},
	{"division by zero", "SELECT 1 / 0", "[<nil>]"},
	{"`LIKE` ignores case", "SELECT 'a' LIKE 'A'", "[true]"},
	{"has no default `ESCAPE`", `SELECT 'a_b' LIKE 'a\_b'`, "[false]"},
	{"`||` joins text", "SELECT meta || '{}' FROM vms WHERE id = 4", `[{"port":2}{}]`},
	{"NULL sorts first", "SELECT id FROM vms ORDER BY n LIMIT 1", "[5]"},
	{"Columns accept any type", "SELECT count(*) FROM vms WHERE n = 'two'", "[0]"},
	{"Numbers have 64 bits", "SELECT 70000::smallint", "[70000]"},
	{"no fixed scale", "SELECT 2.5::numeric(5, 2)::text", "[2.5]"},
	{"Times, UUIDs and JSON compare as text", "SELECT count(*) FROM vms WHERE at < '2026-01-01T00:00:00'", "[3]"},
	{"Times, UUIDs and JSON compare as text", "SELECT '[1, 2]'::jsonb = '[1,2]'::jsonb", "[false]"},
	{"becomes UTC text", "SELECT '2026-01-01 10:00+02'::timestamp", "[2026-01-01 08:00:00]"},
	{"`->>` keeps JSON's numbers", "SELECT max(meta->>'port'), max(meta->>'on') FROM vms WHERE id < 3", "[443][1]"},
	{"A subquery in `SET` or `RETURNING` can see", "DELETE FROM vms RETURNING (SELECT count(*) FROM vms)", "[0] [1] [2] [3] [4]"},
	{"A subquery in `SET` or `RETURNING` can see", "UPDATE vms SET n = (SELECT n FROM vms AS o WHERE o.id = vms.id - 1) RETURNING n", "[<nil>] [<nil>] [<nil>] [<nil>] [<nil>]"},
}

func checkDifferences(t *testing.T, ours, theirs querier) {
	page, err := os.ReadFile("../../../../docs/reference/postgres.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), d.listed) {
			t.Errorf("the reference does not say %q", d.listed)
		}
		got, err := ours.outcome(t, d.sql)
		begins := strings.HasPrefix(got, d.ours) // the table follows the rows of a write
		if other, _ := theirs.outcome(t, d.sql); err != nil || !begins || got == other {
			t.Errorf("%s gives %s, %v; want %s, unlike PostgreSQL's %s", d.sql, got, err, d.ours, other)
		}
	}
}

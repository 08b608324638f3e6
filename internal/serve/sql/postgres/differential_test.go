//go:build integration

package postgres_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/real"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestStatementsGivePostgreSQLsResultOrAnError(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	theirURL := startPostgreSQL(t, vmsInPostgreSQL+insertVMs)
	node := serveNode(t)
	node.connect().run(insertVMs)
	merged := serveMerged(t)
	first := seeded.First(t)
	for _, name := range slices.Sorted(maps.Keys(drivers)) {
		t.Run(name, func(t *testing.T) {
			theirs := drivers[name](t, theirURL)
			atNode := comparer{t, drivers[name](t, node.url("fleet")), theirs, first}
			atNode.compare("statement", 400, 95)
			atNode.compare("refusable", 120, 0)
			atRouter := comparer{t, drivers[name](t, merged), theirs, first}
			atRouter.compare("read", 120, 90)
			atRouter.compare("times", 30, 90)
			atRouter.compare("doubtful", 40, 0)
		})
		first += 1000
	}
	t.Run("the reference lists the differences", func(t *testing.T) {
		checkDifferences(t, drivers["pgx untyped"](t, merged), drivers["pgx untyped"](t, theirURL))
	})
}

// serveMerged returns the URL of the database merged of a fleet. Its two regions share the rows of
// insertVMs, whose times have several formats.
func serveMerged(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "schema.sql")
	harness.Check(t, os.WriteFile(file, []byte(tables), 0o600))
	f, err := real.Open(real.Config{Spec: devfleet.Spec{Regions: []fleet.Region{"ams", "iad"}, Workers: 1, Globals: 1, Routers: 1}, Schema: file})
	harness.Check(t, err)
	t.Cleanup(func() { harness.Check(t, f.Close()) })
	harness.Check(t, f.StartAll(t.Context()))
	for i, n := range f.Plan().Of(devfleet.Region) {
		c := port{t: t, addr: n.Postgres}.connect(simple)
		harness.Await(t, "the node accepts writes", func() error {
			_, err := c.Exec(t.Context(), fmt.Sprintf("%s; %s; DELETE FROM vms WHERE id %% 2 = %d", insertVMs, mixFormats, i))
			return err
		})
	}
	url := port{addr: f.Plan().Of(devfleet.Router)[0].Postgres}.url("merged")
	q := drivers["pq"](t, url)
	harness.Await(t, "the router reaches both regions", func() error {
		rows, err := q("SELECT id FROM vms")
		if err == nil && len(rows) != 5 {
			return fmt.Errorf("got the rows %v", rows)
		}
		return err
	})
	return url
}

// comparer sends the same statements to the port and to PostgreSQL.
type comparer struct {
	t            *testing.T
	ours, theirs querier
	firstSeed    uint64
}

// compare compares n statements of a kind of the grammar. The port must answer a percentage of the valid ones.
func (c comparer) compare(kind string, n, percent int) {
	t := c.t
	var valid, answered int
	for i := range n {
		seed := c.firstSeed + uint64(i)
		statement, args := drawStatement(kind, seed)
		want, theirErr := c.theirs.outcome(t, statement, args...)
		got, err := c.ours.outcome(t, statement, args...)
		if theirErr == nil {
			valid++
		}
		switch {
		case err != nil && theirErr == nil:
			t.Logf("%s %d is refused: %s %v: %v", kind, seed, statement, args, err)
		case err != nil:
		case theirErr != nil || got != want:
			t.Errorf("%s %d: %s %#v\n got %s\nwant %s, %v", kind, seed, statement, args, got, want, theirErr)
		default:
			answered++
		}
	}
	t.Logf("of %d statements of the kind %s PostgreSQL answers %d, and the port %d", n, kind, valid, answered)
	if valid*100 < n*percent*3/4 || answered*100 < valid*percent {
		t.Errorf("too few statements of the kind %s are answered", kind)
	}
}

// differences has an example of each difference that the reference lists.
var differences = []struct{ listed, sql, ours string }{
	{"about 15 digits", "SELECT 1.00000000000000001 = 1", "[true]"},
	{"Arithmetic has 64 bits", "SELECT 2147483647 + 1", "[2147483648]"},
	{"JSON keeps the spelling", "SELECT '[1,2]'::jsonb::text", "[[1,2]]"},
	{"A time keeps the spelling", "SELECT at::text FROM vms WHERE id = 1", "[2026-01-01T11:00:00+0200]"},
	{"`SELECT DISTINCT`", "SELECT count(*) FROM (SELECT DISTINCT coalesce(at, '2026-01-01 09:00:00') FROM vms) AS s", "[5]"},
	{"Booleans are the integers", "SELECT ok + 1 FROM vms WHERE id = 1", "[2]"},
	{"a column that is not grouped", "SELECT id, max(n) FROM vms", "[2][443]"},
}

func checkDifferences(t *testing.T, ours, theirs querier) {
	page, err := os.ReadFile("../../../../docs/reference/postgres.md")
	harness.Check(t, err)
	for _, d := range differences {
		if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), d.listed) {
			t.Errorf("the reference does not say %q", d.listed)
		}
		got, err := ours.outcome(t, d.sql)
		if other, _ := theirs.outcome(t, d.sql); err != nil || got != d.ours || got == other {
			t.Errorf("%s gives %s, %v; want %s, unlike PostgreSQL's %s", d.sql, got, err, d.ours, other)
		}
	}
}

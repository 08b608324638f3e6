package postgres_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

// wantTold runs a statement, and checks that it causes one message with a text, or none for "".
func (c *client) wantTold(want, sql string) {
	c.t.Helper()
	c.warnings = nil
	if _, err := c.rows(sql); err != nil {
		c.t.Fatal(err)
	}
	if len(c.warnings) != min(1, len(want)) || !strings.Contains(strings.Join(c.warnings, ""), want) {
		c.t.Errorf("%s: told %q, want %q", sql, c.warnings, want)
	}
}

func TestMergedDatabaseAddsNoColumn(t *testing.T) {
	p := serveRouter(t)
	for _, mode := range []string{prepared, untyped, simple} {
		c := p.connect(mode, "dbname=merged")
		c.run("DISCARD ALL")
		c.want("[1]", "SELECT count(*) FROM things WHERE n > $1", 1)
		c.wantColumns("count", "SELECT count(*) FROM things")
		c.wantTold("", ids)
		c.wantColumns("region cid name type notnull dflt_value pk", "PRAGMA table_info(things)")
	}
}

func TestTheNamesOfComputedColumnsAreAliases(t *testing.T) {
	node, router := serveVMs(t)
	for _, mode := range []string{prepared, untyped, simple} {
		c := router.connect(mode, "dbname=merged")
		c.want("[false 4] [true 1]", "SELECT id = 1, count(*) FROM vms GROUP BY 1 ORDER BY count DESC")
		c.want("[5 5]", `SELECT "count", s.max FROM (SELECT count(*), max(id) FROM vms) AS s WHERE count > $1`, 1)
		c.want("[6]", "WITH w AS (SELECT sum(1) FROM vms) SELECT sum + 1 FROM w")
		c.want("[1] [5]", "SELECT max(id) FROM vms UNION SELECT min(id) FROM vms ORDER BY max")
		c.want("[1]", "SELECT id FROM (SELECT id::text FROM vms WHERE id = 1) s WHERE typeof(id) = 'text'")
		c.want("[5 5 2]", `SELECT "count", "count(id)", "1+1" FROM (SELECT count(*), count(id), 1+1 FROM vms) AS s`)
		c.wantColumns("count", "SELECT count(*) FROM vms ORDER BY count")
	}
	node.want("[false 4] [true 1]", "SELECT id = 1, count(*) FROM vms GROUP BY 1 ORDER BY count DESC")
}

func TestSessionKeepsNoScopeForTheNextClient(t *testing.T) {
	p := serveRouter(t)
	for _, database := range []string{"dbname=merged", "dbname=regions"} {
		c := p.connect(database)
		for _, setting := range []string{"regions = 'nrt'", "app = 'web'", "partial = on", "reduce = 'SELECT 1'"} {
			c.fails("0A000", "SET firebreak."+setting)
			c.fails("0A000", "SET SESSION firebreak."+setting)
		}
		c.run("SET firebreak.partial = false; RESET firebreak.regions; BEGIN; SET LOCAL firebreak.regions = 'nrt'")
		c.want("[nrt]", "SHOW firebreak.regions")
		c.run("COMMIT")
		c.want("[]", "SHOW firebreak.regions")
		p.connect(database, "firebreak.regions=nrt").want("[nrt]", "SHOW firebreak.regions")
	}
	p.connect("dbname=merged").fails("0A000", "SET LOCAL firebreak.reduce = 'SELECT 1'")
}

func TestRouterRefusesOtherDatabasesAndNamesItsTwo(t *testing.T) {
	p := serveRouter(t)
	for _, name := range []string{"fleet", "postgres", "Merged", ""} {
		_, err := p.dial("dbname=" + name)
		wantCode(t, "3D000", err)
		if text := err.Error(); !strings.Contains(text, `"merged" for one answer`) || !strings.Contains(text, `"regions" to let`) {
			t.Errorf("%q: %v", name, err)
		}
	}
	p.connect("dbname=merged").want("[2]", "SELECT count(*) FROM things")
	p.connect("dbname=regions").want("[ams 2] [nrt 2]", "SELECT count(*) FROM things")
}

func TestRowsByRegionAreNeverCopiedWithoutNames(t *testing.T) {
	serveRouter(t).connect().fails("0A000", `COPY (SELECT "id" FROM "public"."things") TO STDOUT (FORMAT "binary")`)
}

// migrating is a router whose fastest region does not list the table things yet.
type migrating struct {
	regions
	askedAll atomic.Bool
}

func (m *migrating) Read(ctx context.Context, q postgres.Query, out *postgres.Result) error {
	if !q.Scope.Any && !q.Scope.Merged {
		m.askedAll.Store(true)
	} else {
		q.SQL = strings.Replace(q.SQL, "sqlite_schema", "(SELECT * FROM sqlite_schema WHERE name <> 'things')", 1)
	}
	return m.regions.Read(ctx, q, out)
}

func TestMergedTableHasItsTypesThoughTheFastestRegionLacksIt(t *testing.T) {
	router := &migrating{regions: regions{openDB(t, 0)}}
	serve(t, nodeOf(router.db)).connect().run("INSERT INTO things (id, ok) VALUES ('a', true)")
	c := serve(t, postgres.Config{Reader: router, Router: true}).connect("dbname=merged")
	c.want("", "WITH w AS (SELECT worker FROM public.mine) SELECT 1 FROM w JOIN json_each('[]') ON 'a' IS DISTINCT FROM worker")
	if router.askedAll.Load() {
		t.Error("all regions were asked about known tables")
	}
	c.want("[true]", "SELECT ok FROM public.things AS t")
}

func TestNodeRefusesTheDatabasesOfARouter(t *testing.T) {
	p := serveNode(t)
	for _, name := range []string{"merged", "regions"} {
		_, err := p.dial("dbname=" + name)
		wantCode(t, "3D000", err)
	}
	p.connect("dbname=firebreak").wantTold("", ids)
}

func TestCatalogShowsTheMergedDatabaseAndItsRegionColumn(t *testing.T) {
	const (
		databases = "SELECT datname FROM pg_database ORDER BY 1"
		columns   = "SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'mine' ORDER BY ordinal_position"
		key       = "SELECT column_name FROM information_schema.key_column_usage WHERE table_name = 'mine' ORDER BY ordinal_position"
	)
	p := serveRouter(t)
	c := p.connect("dbname=merged")
	c.want("[merged] [regions]", databases)
	c.want("[worker text] [id text] [region text]", columns)
	c.want("[worker] [id] [region]", key)
	c = p.connect("dbname=regions")
	c.want("[merged] [regions]", databases)
	c.want("[worker text] [id text]", columns)
}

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

func TestMergedSessionKeepsNoScopeForTheNextClient(t *testing.T) {
	p := serveRouter(t)
	c := p.connect("dbname=merged")
	c.fails("0A000", "SET firebreak.regions = 'nrt'")
	c.fails("0A000", "SET firebreak.app = 'web'")
	c.fails("0A000", "SET LOCAL firebreak.reduce = 'SELECT 1'")
	c.run("RESET firebreak.regions; BEGIN; SET LOCAL firebreak.regions = 'nrt'")
	c.want("[nrt]", "SHOW firebreak.regions")
	c.run("COMMIT")
	c.want("[]", "SHOW firebreak.regions")
	_, err := p.dial("dbname=merged&firebreak.regions=nrt")
	wantCode(t, "0A000", err)
}

func TestEveryAnswerThatASessionSettingLimitsSaysSo(t *testing.T) {
	p := serveRouter(t)
	c := p.connect()
	c.run("SET firebreak.regions = 'nrt'")
	c.wantTold("firebreak.regions = 'nrt'", ids)
	c.wantTold("firebreak.regions = 'nrt'", ids)
	c.wantTold("", "SELECT 1")
	c.run("RESET firebreak.regions; BEGIN; SET LOCAL firebreak.regions = 'nrt'")
	c.wantTold("", ids)
	p.connect("firebreak.regions=nrt").wantTold("", ids)
}

func TestTotalsPerRegionGetOneNoticeForEachStatement(t *testing.T) {
	p := serveRouter(t)
	for _, mode := range []string{prepared, untyped, simple} {
		c := p.connect(mode)
		c.wantTold("", "SELECT id FROM things")
		c.wantTold("per region", "SELECT count(*) FROM things")
		c.wantTold("", "SELECT count(*) FROM things")
		c.wantTold("per region", "SELECT n FROM things GROUP BY n HAVING count(*) > 1")
		c.run("SET firebreak.reduce = 'SELECT count(*) FROM rows'")
		c.wantTold("", ids)
	}
	p.connect("client_min_messages=warning").wantTold("", ids)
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
	c.want("", "WITH w AS (SELECT worker FROM public.mine) SELECT 1 FROM w JOIN json_each('[]') ON 1 IS DISTINCT FROM worker")
	if router.askedAll.Load() {
		t.Error("all regions were asked about known tables")
	}
	c.want("[true]", "SELECT ok FROM public.things AS t")
}

func TestNodeWarnsThatItDoesNotMerge(t *testing.T) {
	p := serveNode(t)
	p.connect("dbname=merged").wantTold("only one region", ids)
	p.connect().wantTold("", ids)
}

func TestCatalogShowsTheMergedDatabaseAndItsRegionColumn(t *testing.T) {
	const (
		databases = "SELECT datname FROM pg_database ORDER BY 1"
		columns   = "SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'mine' ORDER BY ordinal_position"
		key       = "SELECT column_name FROM information_schema.key_column_usage WHERE table_name = 'mine' ORDER BY ordinal_position"
	)
	p := serveRouter(t)
	c := p.connect("dbname=merged")
	c.want("[fleet] [merged]", databases)
	c.want("[worker text] [id text] [region text]", columns)
	c.want("[worker] [id] [region]", key)
	c = p.connect("dbname=other")
	c.want("[fleet] [merged] [other]", databases)
	c.want("[worker text] [id text]", columns)
}

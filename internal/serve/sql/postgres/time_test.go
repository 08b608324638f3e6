package postgres_test

import (
	"strings"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

// serveVMs returns a client of a node with the rows of insertVMs, and a router's port for the same rows.
func serveVMs(t *testing.T) (node *client, router port) {
	db := openDB(t, 0)
	node = serve(t, nodeOf(db)).connect()
	node.run(insertVMs)
	return node, serve(t, postgres.Config{Reader: nodeOf(db).Reader, Router: true})
}

// advises checks that a statement fails with a hint that has this remedy.
func (c *client) advises(remedy, code, sql string) {
	c.t.Helper()
	if e := c.fails(code, sql); !strings.Contains(e.Hint, remedy) {
		c.t.Errorf("%s: the hint %q lacks %s", sql, e.Hint, remedy)
	}
}

func TestArithmeticNeverTakesATimeForItsYear(t *testing.T) {
	c, _ := serveVMs(t)
	for _, change := range []string{
		"n = 0 WHERE '2026-06-20'::date-day<3", "n = 0 WHERE current_date-day<3", "n = 0 WHERE day>current_date-7",
		"day = '2026-06-20'::date+7", "day = day+1", "day = 1+coalesce(day, at)", "day = date(at)-1", "n = at/1000",
	} {
		c.advises("date(…, '+7 days')", "22P02", "UPDATE vms SET "+change)
	}
	c.want("[2026-01-08 9]", "SELECT date(day, '+7 days'), (unixepoch(at) - unixepoch(day)) / 3600 FROM vms WHERE id = 1")
	c.advises("strftime('%H', …)::integer", "0A000", "SELECT extract(hour FROM at) FROM vms")
	c.want("[9]", "SELECT strftime('%H', at)::integer FROM vms WHERE id = 1")
	c.run("UPDATE vms SET at = 1790000000 + id")
	c.want("[1790000061]", "UPDATE vms SET at = at + 60 WHERE at - 1790000000 < 2 RETURNING at")
}

func TestJSONIsNeitherMergedNorOrderedAsText(t *testing.T) {
	c, _ := serveVMs(t)
	for _, value := range []string{`meta||'{"a":1}'::jsonb`, `CAST('{}' AS jsonb)||meta`, `meta->'in'||'{"a":1}'`, "meta||ARRAY[1]"} {
		c.advises("json_patch", "0A000", "UPDATE vms SET meta = "+value)
	}
	c.want(`[{"port":2,"a":1} [1,2] a{}]`, `SELECT json_patch(meta, '{"a":1}'::jsonb), json_insert('[1]', '$[#]', 2), concat('a', '{}'::jsonb) FROM vms WHERE id = 4`)
	const remedy = "(meta->>'port')::numeric > 100"
	for _, test := range []string{">'100'", ">'100'::jsonb", ">1000", "<>80", "='80'", "<>true", " BETWEEN '1' AND '9'"} {
		c.advises(remedy, "0A000", "DELETE FROM vms WHERE meta->'port'"+test)
	}
	c.want("[2] [3]", "SELECT id FROM vms WHERE "+remedy+" ORDER BY id")
	c.advises("json_remove(…, '$[0]')", "42804", "UPDATE vms SET meta = (meta->'in'->'list') - 0")
	c.want("[[2]]", "SELECT json_remove(meta->'in'->'list', '$[0]') FROM vms WHERE id = 1")
	c.want("[80/tcp]", "UPDATE vms SET n = (meta->'port')::bigint WHERE (meta->'port')::text = '80' RETURNING meta->>'port' || '/tcp'")
	c.want(`[{"p":81}]`, "SELECT json_set('{}', '$.p', $1::integer)", 81)
}

// mixFormats changes how the rows of insertVMs store their times, but not the times.
const mixFormats = `UPDATE vms SET at = CASE id WHEN 1 THEN '2026-01-01T11:00:00+0200' WHEN 2 THEN '2026-01-01T12:00:00.500Z'
	WHEN 3 THEN '2026-01-01 00:59:59+01' WHEN 4 THEN '2026-03-01' END`

func TestMergedTimesCompareAsTimes(t *testing.T) {
	node, router := serveVMs(t)
	const where = "SELECT id FROM vms WHERE "
	for range 2 {
		for _, mode := range []string{prepared, untyped, simple} {
			c := router.connect(mode, "dbname=merged")
			c.want("[1]", where+"at BETWEEN '2026-01-01T02:00:00Z' AND '2026-01-01T12:00:00.499999Z'")
			c.want("[3]", where+"at < $1", "2026-01-01T10:00:00.000+01:00")
			c.want("[4]", where+"day >= $1::timestamp", time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))
			c.want("[2]", where+"floor(extract(epoch from at)/300)*300 = 1767268800")
		}
		node.run(mixFormats)
	}
	c := router.connect("dbname=merged")
	c.fails("22P02", where+"at > 'yesterday'")
	c.advises("unixepoch(", "22P02", where+"at > 1790000000")
	c.want("", where+"at < '2026-01-01'::text")

	node.run("UPDATE vms SET at = 1790000000 + id, day = 1790000004")
	c.advises("datetime(…, 'unixepoch')", "22P02", where+"at > '2026-01-01'")
	c.fails("22P02", "SELECT extract(epoch FROM at) FROM vms")
	c.want("[5]", where+"datetime(at, 'unixepoch') > '2026-01-01'::date AND at > 1790000004 AND at > '1790000004' AND at > day")
}

func TestCatalogHasTheTypesOfResults(t *testing.T) {
	node, router := serveVMs(t)
	const types = "SELECT data_type FROM information_schema.columns WHERE table_name = 'vms' AND column_name IN ('at', 'day') ORDER BY column_name"
	node.want("[text] [text]", types)
	router.connect("dbname=merged").want("[timestamp without time zone] [date]", types)
	// ADBC chooses its decoders by these names.
	node.want("[int8recv] [date_recv] [timestamp_recv] [timestamptz_recv] [numeric_recv]",
		"SELECT typreceive FROM pg_type WHERE oid IN (20, 1082, 1114, 1184, 1700) ORDER BY oid")
}

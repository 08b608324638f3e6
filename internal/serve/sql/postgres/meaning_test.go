package postgres_test

import (
	"database/sql"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres"
)

func TestTextThatIsComparedWithNumbersWidensNoWrite(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run(insertVMs)
		c.want("", "DELETE FROM vms WHERE meta->>'port' NOT IN ('2', '80', '443', '8080') RETURNING id")
		c.want("", "DELETE FROM vms WHERE id <> ALL($1) RETURNING id", []int64(nil))
		for _, value := range []string{"'2020-01-01'", "datetime('now')", "CURRENT_TIMESTAMP", "coalesce(NULL, '2020-01-01')", "'x'::varchar"} {
			c.fails("42804", "DELETE FROM vms WHERE n < "+value)
		}
		for _, condition := range []string{"n NOT IN ('80,443')", "ok <> 'flase'", "name::int < 5", "n - '1 day' < 500", "NOT 'maybe'"} {
			c.fails("22P02", "DELETE FROM vms WHERE "+condition)
		}
		c.want("[5]", "SELECT count(*) FROM vms")
		c.want("[4]", "SELECT count(*) FROM vms WHERE n < unixepoch('2026-01-31') * 1000")
		c.want("[3]", "DELETE FROM vms WHERE CAST(n AS TEXT) < '.' RETURNING id")
	})
}

func TestWriteComparesTimesAsTimes(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run(insertVMs)
		const midnight = "2026-01-01T00:00:00Z"
		c.want("[3]", "DELETE FROM vms WHERE at < $1 RETURNING id", midnight)
		c.want("[4]", "DELETE FROM vms WHERE at > $1 RETURNING id", "2026-02-01")

		const precise = "2026-01-01T10:00:00.123456789+02:00"
		c.want("["+precise+"]", "UPDATE vms SET at = $1 WHERE id = 1 RETURNING at", precise)
		c.want("[1]", "DELETE FROM vms WHERE at = $1 RETURNING id", precise)

		c.run("UPDATE vms SET at = 1790000000000")
		c.fails("22P02", "DELETE FROM vms WHERE at < $1", "2020-01-01")
		c.want("", "DELETE FROM vms WHERE at < $1::bigint RETURNING id", 1600000000000)
	})
}

func TestEveryDriverGetsTheTrueValue(t *testing.T) {
	node := serveNode(t)
	node.connect().run(insertVMs)
	for name, connect := range drivers {
		q := connect(t, node.url("fleet"))
		want := func(want, sql string, args ...any) {
			t.Helper()
			if got, err := q.outcome(t, sql, args...); err != nil || got != want {
				t.Errorf("%s: %s gives %s, %v; want %s", name, sql, got, err, want)
			}
		}
		want("[0.2]", "SELECT sum(name = 'web')::numeric / count(*) FROM vms")
		want("[5]", "SELECT count(*) FROM vms WHERE ($1 OR name = 'x')", true)
		want("[9007199254740993][2.68][1]", "SELECT 9007199254740993::numeric::bigint, round(2.675, 2), (2.68 = $1::numeric(5, 2))::int", 2.675)
		want("[1]", "SELECT id FROM vms WHERE $1::int IS NULL OR n = $1", int64(80))
		want("[0.5]", "SELECT coalesce(r, '2') / 4 FROM vms WHERE id = 5")
		want("[1]", "SELECT id FROM vms WHERE coalesce(digits, meta->>'on') = meta->>'port'")
		want("[2026-01-02]", "SELECT $1::date", time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC))
		want("[1] [2]", "SELECT id FROM vms WHERE (meta->>'port')::int IN ($1, $2)", int64(80), int64(443))
	}
}

func TestStatementsInSQLitesDialectKeepTheirResults(t *testing.T) {
	c := serveNode(t).connect(untyped)
	c.run(insertVMs)
	c.want("[2] [80] [443]", "SELECT json_extract(meta, '$.port') FROM vms WHERE json_extract(meta, '$.port') < 1024 ORDER BY 1")
	c.want("[1] [2] [4]", "SELECT id FROM vms WHERE json_extract(meta, '$.port') < $1 ORDER BY id", 1024)
	c.want("[1]", "SELECT id FROM vms WHERE json_extract(meta, '$.on') = true AND json_extract(meta, '$.port') = '80'")
	c.run("UPDATE vms SET n = column1 FROM (VALUES ('')) WHERE id = 1")
	c.want("[1]", "UPDATE vms SET n = NULL WHERE n::text = '' RETURNING id")
	c.wantColumns("count(*) CAST(r AS INTEGER) CAST(id AS NUMERIC) / 2 x", "SELECT count(*), r::int, id::numeric / 2, r::text x FROM vms")
	c.wantColumns("CAST(r AS TEXT)", "SELECT * FROM (SELECT r::text FROM vms)")
}

func TestFailedCastNamesTheValueAndARemedyThatWorks(t *testing.T) {
	c := serveNode(t).connect()
	c.run(`INSERT INTO vms (id, name) VALUES (1, 'it''s\')`)
	for cast, remedy := range map[string]string{"int": "nullif()", "numeric": "nullif()", "bytea": "CAST(… AS BLOB)", "bool": "nullif()"} {
		e := c.fails("22P02", "SELECT name::"+cast+" FROM vms")
		if !strings.HasSuffix(e.Message, `: "it's\\"`) || !strings.Contains(e.Hint, remedy) {
			t.Errorf("::%s: %q, with the hint %q", cast, e.Message, e.Hint)
		}
		c.run("SELECT " + strings.NewReplacer("…", "name", "()", `(name, 'it''s\')::`+cast).Replace(remedy) + " FROM vms")
	}
	c.fails("0A000", "SELECT meta[1] FROM vms")
	c.fails("22P02", "SELECT 1e30::bigint")
	c.fails("22P02", "SELECT '1e30'::bigint FROM pg_class")
	c.fails("22P02", "SELECT '2.5'::int")
	c.fails("22P02", "SELECT 5.5::numeric % 2")
}

func TestOnlyMergedColumnsHavePostgreSQLsNamesAndTimes(t *testing.T) {
	db := openDB(t, 0)
	node := serve(t, nodeOf(db)).connect()
	node.run(insertVMs)
	node.run("UPDATE vms SET at = CASE id WHEN 1 THEN '2026-01-01T11:00:00.5+02:00' WHEN 2 THEN 1790000000 END")
	node.want("[2026-01-01T11:00:00.5+02:00]", "SELECT at FROM vms WHERE id = 1")

	url := serve(t, postgres.Config{Reader: nodeOf(db).Reader, Router: true}).url("merged")
	for _, driver := range []string{"postgres", "pgx"} {
		pool, err := sql.Open(driver, url)
		if err != nil {
			t.Fatal(err)
		}
		defer pool.Close()
		var at, day time.Time
		err = pool.QueryRow("SELECT at, '2026-01-01'::date FROM vms WHERE id = $1", 1).Scan(&at, &day)
		if want := time.Date(2026, 1, 1, 9, 0, 0, 5e8, time.UTC); err != nil || !at.Equal(want) || !day.Equal(want.Truncate(24*time.Hour)) {
			t.Errorf("%s reads %v and %v, %v", driver, at, day, err)
		}
	}
	conn, err := pgx.Connect(t.Context(), url+"&"+simple)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	merged := &client{Conn: conn, t: t}
	merged.wantColumns("count count(n) r max(n) max", "SELECT count(*), count(n), r::int, max(n), 1 AS max FROM vms")
	merged.want("[1790000000]", "SELECT at FROM vms WHERE id = 2") // its unit is unknown
}

const insertVMs = `INSERT INTO vms VALUES
(1, 80, 2.5, true, 'web', '80', '{"port":80,"on":true,"load":2.5,"tier":"gold","in":{"list":[1,2]}}', '\x00ff', '2026-01-01 09:00:00', '2026-01-01'),
(2, 443, 3.5, false, 'true', '007', '{"port":443,"on":false,"load":0.50,"tier":"80","in":{"list":[80]}}', '\x41', '2026-01-01 12:00:00.5', '2026-01-02'),
(3, -7, -0.5, true, '12x', ' 2', '{"port":"8080","on":"true","load":7,"tier":null}', '\x', '2025-12-31 23:59:59', '2025-12-31'),
(4, 0, 2, false, '', '-1', '{"port":2}', '\x41', '2026-03-01 00:00:00', '2026-03-01'),
(5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`

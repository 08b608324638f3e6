package postgres_test

import (
	"strings"
	"testing"
)

const (
	docID      = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	insertDocs = "INSERT INTO docs VALUES ('" + docID + `', 1, '{"a": 1}', 5, NULL)`
)

func TestLikeHeedsCaseAndTheBackslash(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run("INSERT INTO things (id) VALUES ('tmp_1'), ('TMP_2'), ('tmpx')")
		for _, pattern := range []string{"$1", "$1::varchar", "'' || $1"} {
			sql := "SELECT id FROM things WHERE id LIKE " + pattern + " ORDER BY id"
			c.want("[tmp_1] [tmpx]", sql, "tmp%")
			c.want("[tmp_1]", sql, `tmp\_%`)
			c.fails("22025", sql, `tmp\`)
		}
		c.want("[tmp_1]", "SELECT id FROM things WHERE id LIKE $1 AND id <> $1", `tmp\_%`)
		c.want("[TMP_2]", "DELETE FROM things WHERE id NOT LIKE 'tmp%' RETURNING id")
	})
}

func TestEachRefusalShowsASpellingThatWorks(t *testing.T) {
	c, _ := serveVMs(t)
	c.run(insertDocs)
	const one = " FROM vms WHERE id = 1"
	for _, r := range []struct{ refused, code, hint, works, result string }{
		{"SELECT sum(id) / count(*) FROM vms", "0A000", "sum(n)::numeric / count(*)", "SELECT (sum(id)::numeric / 2)::float8, sum(id)::bigint / 2 FROM vms", "[7.5 7]"},
		{"SELECT 1 / (n - 80)" + one, "22012", "nullif(b, 0)", "SELECT 1 / nullif(n - 80, 0)" + one, "[<nil>]"},
		{"SELECT n = 'two'" + one, "22P02", "n::text = 'two'", "SELECT n::text = 'two'" + one, "[false]"},
		{"SELECT meta->>'port' < 100" + one, "42804", "(doc->>'port')::bigint", "SELECT (meta->>'port')::bigint < 100" + one, "[true]"},
		{"SELECT name || r" + one, "42804", "n::text", "SELECT name || r::text" + one, "[web2.5]"},
		{"SELECT 70000::smallint", "22003", "bigint", "SELECT 70000::bigint", "[70000]"},
		{"SELECT n * 9223372036854775807 > 0" + one, "22003", "double precision", "SELECT n::double precision * 9223372036854775807 > 0" + one, "[true]"},
		{"SELECT 2.5::numeric(5, 2)", "0A000", "printf('%.2f', x)", "SELECT round(2.5, 2), printf('%.2f', 2.5)", "[2.5 2.50]"},
		{"SELECT CAST(n AS REAL)" + one, "0A000", "double precision", "SELECT CAST(n AS double precision)" + one, "[80]"},
		{"SELECT '2026-01-01 10:00+02'::timestamp", "0A000", "timestamptz", "SELECT '2026-01-01 10:00+02'::timestamptz", "[2026-01-01 08:00:00]"},
		{"SELECT at FROM vms UNION SELECT at FROM docs ORDER BY 1", "0A000", "SELECT * FROM (", "SELECT * FROM (SELECT at FROM vms UNION SELECT at FROM docs) AS u ORDER BY 1 LIMIT 1", "[2025-12-31 23:59:59]"},
		{`SELECT part FROM docs WHERE body = '{"a":1}'`, "0A000", "cast it to text", `SELECT part FROM docs WHERE body::text = '{"a": 1}'`, "[1]"},
		{"SELECT body || '{}' FROM docs", "0A000", "json_patch", "SELECT json_patch(body, '{}') FROM docs", `[{"a":1}]`},
		{"SELECT part FROM docs WHERE id = '" + strings.ToUpper(docID) + "'", "22P02", "id::text = ", "SELECT part FROM docs WHERE id = '" + docID + "' OR id::text = 'A1'", "[1]"},
		{"SELECT name ILIKE 'WEB'" + one, "0A000", "lower(a) LIKE lower(b)", "SELECT lower(name) LIKE lower('WEB')" + one, "[true]"},
		{"SELECT 'a' LIKE 'a' ESCAPE '!!'", "0A000", "ESCAPE '!'", "SELECT 'a!' LIKE 'a!!' ESCAPE '!'", "[true]"},
		{"SELECT substr(name, -3)" + one, "22000", "substr(name, max(length(name) - 2, 1))", "SELECT substr(name, max(length(name) - 2, 1))" + one, "[web]"},
		{"SELECT mod(7, 2)", "0A000", "a % b", "SELECT 7 % 2", "[1]"},
		{"SELECT format('%L', 'a')", "0A000", "printf()", "SELECT printf('%Q', 'a')", "['a']"},
		{"SELECT sqrt(n) FROM vms", "22000", "CASE", "SELECT sqrt(CASE WHEN n >= 0 THEN n END) FROM vms WHERE id = 3", "[<nil>]"},
		{"SELECT (SELECT id FROM vms)", "21000", "LIMIT 1", "SELECT (SELECT id FROM vms ORDER BY id LIMIT 1)", "[1]"},
		{"SELECT 1 UNION SELECT 2 INTERSECT SELECT 2", "0A000", "subquery", "SELECT 1 UNION SELECT * FROM (SELECT 2 INTERSECT SELECT 2) AS s", "[1] [2]"},
		{
			"UPDATE vms SET n = (SELECT n FROM vms AS o WHERE o.id = vms.id - 1)", "0A000", "UPDATE t SET n = s.n FROM (SELECT",
			"UPDATE vms SET n = s.n FROM (SELECT id, n FROM vms) AS s WHERE s.id = vms.id - 1 RETURNING n", "[80] [443] [-7] [0]",
		},
	} {
		c.advises(r.hint, r.code, r.refused)
		c.want(r.result, r.works)
	}
}

func TestDeclaredTypesDecideWhatIsStored(t *testing.T) {
	inEachMode(t, func(t *testing.T, c *client) {
		c.run(insertDocs)
		c.want("[2.5]", "SELECT (price / 2)::float8 FROM docs")
		c.want("[3]", "UPDATE docs SET part = price / 2 RETURNING part")
		for column, value := range map[string]string{"id": "0012", "part": "2.5", "body": "{", "at": "yesterday"} {
			if _, err := c.Exec(t.Context(), "UPDATE docs SET "+column+" = $1", value); err == nil {
				t.Errorf("%s accepts a parameter of another type", column)
			}
			c.fails("22P02", "UPDATE docs SET "+column+" = '"+value+"'")
		}
	})
}

func TestTranslatedStatementsUseIndexes(t *testing.T) {
	c := serveNode(t).connect(simple)
	for sql, want := range map[string]string{
		"SELECT * FROM docs ORDER BY id DESC, part DESC LIMIT 1":   "SCAN docs",
		"SELECT * FROM docs ORDER BY at::text DESC LIMIT 1":        "USING INDEX docs_at",
		"SELECT * FROM docs WHERE at < '2026-01-01T00:00:00Z'":     "(at<?)",
		"SELECT * FROM docs WHERE at > datetime('now', '-1 hour')": "(at>?)",
		`SELECT * FROM things WHERE id LIKE 'tmp\_%'`:              "(id>? AND id<?)",
	} {
		plan, err := c.rows("EXPLAIN QUERY PLAN " + sql)
		if err != nil || !strings.Contains(plan, want) || strings.Contains(plan, "TEMP B-TREE") {
			t.Errorf("%s has the plan %s, %v; want %s", sql, plan, err, want)
		}
	}
}

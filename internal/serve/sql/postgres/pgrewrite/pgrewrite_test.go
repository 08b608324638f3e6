package pgrewrite_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

var schema = pgrewrite.Schema{
	"t": {{Name: "id", Type: pgvalue.Text}, {Name: "n", Type: pgvalue.Int8}, {Name: "r", Type: pgvalue.Float8},
		{Name: "b", Type: pgvalue.Bytea}, {Name: "ok", Type: pgvalue.Bool}, {Name: "x"}},
	"u": {{Name: "id", Type: pgvalue.Int8}},
}

func translate(sql string) (*pgrewrite.Statement, error) {
	tokens, err := pgrewrite.Lex(sql)
	if err != nil {
		return nil, err
	}
	return pgrewrite.Translate(tokens, schema)
}

var translations = [][2]string{
	{"SELECT $2, $1, '$1', \"$1\" -- $3", "SELECT ?2, ?1, '$1', `$1`"},
	{"SELECT a/**/b, [my col], x'ff', a->'$.b', - -1, 1<<2 FROM t", "SELECT a b, [my col], x'ff', a->'$.b', - -1, 1<<2 FROM t"},
	{`SELECT E'a\'b\\\n\u00e4', $$it's$$, $q$ $$ $q$`, "SELECT 'a''b\\\nä', 'it''s', ' $$ '"},
	{"SELECT 1 || t.n::text, count(*)::double precision::numeric, (n)::varchar", "SELECT 1 || CAST(t.n AS TEXT), CAST(CAST(count(*) AS REAL) AS NUMERIC), CAST((n) AS TEXT)"},
	{`SELECT '\x00ff'::bytea, 'Infinity'::float, 'f'::bool, -'-1'::int`, "SELECT CAST(x'00ff' AS BLOB), CAST(9e999 AS REAL), 0, -CAST((-1) AS INTEGER)"},
	{"SELECT '2020-01-02T03:04:05+01:00'::timestamptz, '2020-01-02'::date, $1::jsonb", "SELECT '2020-01-02 02:04:05', '2020-01-02', ?1"},
	{"SELECT * FROM public.t, \"public\".u", "SELECT * FROM t, u"},
	{"SELECT 1 FROM t WHERE n=ANY(ARRAY[1,$1]) AND r!=ALL(SELECT 1)", "SELECT 1 FROM t WHERE n IN (1,?1) AND r NOT IN (SELECT 1)"},
	{"SELECT 1 FROM t WHERE n=ANY('{1,NULL}'::int[])", "SELECT 1 FROM t WHERE n IN (" + sqltext.ElementsBefore + "'[1,null]'" + sqltext.ElementsAfter + ")"},
	{"WITH v(n) AS (VALUES ('007')) SELECT 1 FROM v, t WHERE v.n = '007'", "WITH v(n) AS (VALUES ('007')) SELECT 1 FROM v, t WHERE v.n = '007'"},
	{"SELECT '2026-01-01T10:00+02'::timestamptz, '2026-01-01 10:00:00'::date", "SELECT '2026-01-01 08:00:00', '2026-01-01'"},
	{"SELECT CAST('2024-01-05 10:00' AS timestamp), CAST('true' AS boolean), CAST($1 AS jsonb)", "SELECT ('2024-01-05 10:00:00' ), (1 ), (?1 )"},
	{"SELECT CAST($1 AS bytea), CAST('1' AS integer) FROM t LIMIT ALL", "SELECT CAST(?1 AS BLOB ), CAST(1 AS INTEGER ) FROM t LIMIT -1"},
	// These forms let SQLite use an index, and a router pass the condition on to the regions.
	{"SELECT 1 FROM t WHERE n > $1::int AND id = $2::varchar(9) AND r < '1.5' AND n IN ($3, '2') AND x->>'a' IN ('gold')",
		"SELECT 1 FROM t WHERE n > CAST(?1 AS INTEGER) AND id = CAST(?2 AS TEXT) AND r < 1.5 AND n IN (?3, 2) AND x->>'a' IN ('gold')"},
	{"SELECT 1 FROM t WHERE ok AND (id=ANY($1) OR ok)", "SELECT 1 FROM t WHERE ok AND (id IN (" + sqltext.ElementsBefore + "?1" + sqltext.ElementsAfter + ") OR ok)"},
	{"SELECT 1 FROM t WHERE id LIKE 'a!_%' ESCAPE '!' AND id NOT LIKE $1", "SELECT 1 FROM t WHERE id GLOB 'a_*'  AND id NOT GLOB ?1"},
	{"SELECT end BETWEEN 'a' AND 't', id BETWEEN end AND 't', end IS NOT 't'", "SELECT end BETWEEN 'a' AND 't', id BETWEEN end AND 't', end IS NOT 't'"},
	{`SELECT ~~1 FROM t WHERE (id ~~ 'a_%*\%') AND (id!~~'[\\%')`, `SELECT ~~1 FROM t WHERE (id GLOB 'a?*[*]%') AND (id NOT GLOB'[[]\*')`},
	{`SELECT id COLLATE "POSIX" FROM t WHERE id = 'a' COLLATE "C"`, "SELECT id COLLATE BINARY FROM t WHERE id = 'a' COLLATE BINARY"},
	{"SELECT id, count(*), count(n), max(n) FROM t GROUP BY 1 ORDER BY count", "SELECT id, count(*) AS `count`, count(n), max(n) FROM t GROUP BY 1 ORDER BY count NULLS LAST"},
	{"SELECT count(*), 1 AS count, n::text FROM t ORDER BY count, n", "SELECT count(*), 1 AS count, CAST(n AS TEXT) FROM t ORDER BY count NULLS LAST, n NULLS LAST"},
	{"SELECT ARRAY[1, 2]", "SELECT json_array(1, 2)"},
	{"SELECT 1 FROM t HAVING count(*) > '5' AND id = '5' AND x = '5' AND id || n = '5'", "SELECT 1 FROM t HAVING count(*) > 5 AND id = '5' AND x = '5' AND id || n = '5'"},
	{`INSERT INTO t VALUES ('\x41', '2', '1', '\x41', 't', 't')`, `INSERT INTO t VALUES ('\x41', 2, 1.0, x'41', 1, 't')`},
	{"SELECT sum(n) FROM t WHERE n IN ('1') GROUP BY '1', '2'", "SELECT sum(n) FROM t WHERE n IN (1) GROUP BY '1', '2'"},
}

func TestTranslate(t *testing.T) {
	for _, c := range translations {
		if s, err := translate(c[0]); err != nil {
			t.Errorf("%s: %v", c[0], err)
		} else if s.SQL != c[1] {
			t.Errorf("%s\n got %s\nwant %s", c[0], s.SQL, c[1])
		}
	}
}

func TestTranslateRefusesWhatItWouldGetWrong(t *testing.T) {
	for _, sql := range []string{
		"SELECT id::jsonb FROM t", "SELECT n::timestamp FROM t", "SELECT 1::point", "SELECT :a", "SELECT $0", "SELECT $40000", "SELECT $$a", `SELECT E'\000'`,
		"SELECT CAST(id AS date) FROM t", "SELECT CAST(id || '1' AS date) FROM t", "SELECT 1 FROM t WHERE n > '2020-01-01'::timestamp",
		"SELECT 'now'::timestamptz", "SELECT 'maybe'::bool", "SELECT x ->> 'port'::int", "SELECT 'NaN'::float", "SELECT 1 WHERE 1 = ANY('1,2')", "SELECT " + strings.Repeat("(", 300),
	} {
		if s, err := translate(sql); err == nil {
			t.Errorf("%.60s gives %s", sql, s.SQL)
		}
	}
}

var letters = map[pgvalue.Type]string{
	pgvalue.Unknown: "?", pgvalue.Text: "t", pgvalue.Int8: "i", pgvalue.Float8: "f", pgvalue.Numeric: "n", pgvalue.Bytea: "b", pgvalue.Bool: "o",
	pgvalue.Int8.Array(): "I", pgvalue.Text.Array(): "T", pgvalue.Unknown.Array(): "A",
}

func spell(types []pgvalue.Type) (s string) {
	for _, t := range types {
		s += letters[t]
	}
	return s
}

func TestTypesOfParameters(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT $1, $3 FROM t WHERE $2 < r":                                                                      "?f?",
		"SELECT 1 FROM t WHERE n NOT BETWEEN $1 AND $2 AND b IS NOT $3 AND id LIKE $4 LIMIT $5":                  "iibti",
		"SELECT 1 FROM t a JOIN u AS c ON a.id = $1 AND c.id = $2 AND id = $3":                                   "ti?",
		"SELECT 1 FROM t WHERE n NOT IN ($1, $2) AND n = ANY($3) AND id <> ALL($4) OR x = ANY($5)":               "iiITA",
		"SELECT 1 FROM t WHERE x ->> 'a' = $1 AND n + 1 > $2 AND id = $3 || 'a' AND n = CAST($4 AS FLOAT)":       "titf",
		"SELECT count(*) AS c FROM t GROUP BY id HAVING c > $1":                                                  "i",
		"INSERT OR REPLACE INTO public.t (b, \"N\") VALUES ($1, $2), ($3, $4) ON CONFLICT DO UPDATE SET ok = $5": "bibio",
		"UPDATE t SET b = coalesce($1, b), ok = CASE WHEN n THEN iif($2, $3, 0) END":                             "boo",
		"INSERT INTO t (n, id, b) SELECT $1, $1, $2 AS b":                                                        "tb",
		"UPDATE t SET r = r * $1, ok = $2 WHERE id = $3":                                                         "not",
	} {
		if s, err := translate(sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		} else if spell(s.Params) != want {
			t.Errorf("%s: types are %s, want %s", sql, spell(s.Params), want)
		}
	}
}

func TestTypesOfColumns(t *testing.T) {
	for _, c := range [][3]string{
		{"SELECT 1, 1.5, 'a', x'00', NULL, -n, n / 2.0, n || 1, n > 1, x + 1 FROM t", "a b c d e f g h i j", "iftb?ifton"},
		{"SELECT count(*), *, avg(n) a FROM t", "count(*) id n r b ok x a", "itifbo?f"},
		{"SELECT DISTINCT sum(n) n, sum(r), sum(x), max(id), coalesce(n, r), CAST(x AS TEXT), x::int, unknown(n) FROM t", "a b c d e f g h", "ifntnti?"},
		{"SELECT CASE WHEN ok THEN n ELSE NULL END, CASE n WHEN 1 THEN 'a' ELSE 2 END, (SELECT max(r) FROM t), sum(n) FILTER (WHERE ok) OVER () FROM t", "a b c d", "i?fi"},
		{"WITH c AS (SELECT avg(n) AS n, count(*) AS total FROM t) SELECT c.total, n FROM c", "total n", "in"},
		{"DELETE FROM u RETURNING id, 1.0 AS one", "id one", "if"},
	} {
		s, err := translate(c[0])
		var types []pgvalue.Type
		for _, column := range s.Columns(strings.Fields(c[1])) {
			types = append(types, column.Type)
		}
		if got := spell(types); err != nil || got != c[2] {
			t.Errorf("%s: types are %s, %v; want %s", c[0], got, err, c[2])
		}
	}
}

func FuzzTranslate(f *testing.F) {
	for _, c := range translations {
		f.Add(c[0])
	}
	f.Add("UPDATE OR IGNORE t SET n = CASE WHEN $1 THEN iif(1, $2, 2) END RETURNING *")
	f.Add("DELETE FROM t WHERE (n, x->>'a') IN (($1, '1')) OR x NOT BETWEEN '2020-01-01' AND $2::date OR n IS NOT DISTINCT FROM nullif(r, '1')")
	f.Add("WITH v(a) AS (SELECT x->>-1) SELECT *, a::numeric(5,2) / 2 % 3, CASE a WHEN '1' THEN ARRAY[a]::int[] END, a || 'b' COLLATE nocase FROM v")
	f.Add("SELECT extract(epoch FROM x) - current_date, x->'a' || id FROM t WHERE $1::date IN (SELECT x) OR current_date = ANY($2)")
	f.Fuzz(func(t *testing.T, sql string) {
		if tokens, err := pgrewrite.Lex(sql); err == nil {
			_, _ = pgrewrite.TranslateMerged(tokens, schema) // it must not panic
		}
		if s, err := translate(sql); err == nil {
			s.Columns([]string{"a", "n", "id"})
		}
	})
}

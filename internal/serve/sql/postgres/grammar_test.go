//go:build integration

package postgres_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"
)

const vmsInPostgreSQL = `CREATE TABLE vms (id bigint PRIMARY KEY, n bigint, r float8, ok boolean, name text, digits text, meta jsonb, b bytea, at timestamp, day date);`

// grammar has the forms of each kind of expression, separated by semicolons. {kind} is another
// expression, and {$kind} a parameter. The forms on the first line end the recursion. All have valid syntax in
// PostgreSQL.
var grammar = map[string]string{
	"statement": `{read}; {write}`,
	"write": `DELETE FROM vms WHERE {like}; UPDATE vms SET n = {number}; INSERT INTO vms (id, n, r) VALUES (9, {decimal}, {decimal})
		UPDATE vms SET name = {column}; DELETE FROM vms WHERE {when}; DELETE FROM vms WHERE id IN (SELECT id FROM vms ORDER BY {key}, id LIMIT 2);
		DELETE FROM vms WHERE {bool}; DELETE FROM vms WHERE {bool} RETURNING {any}; UPDATE vms SET n = {int}, ok = {?bool} WHERE {bool};
		UPDATE vms SET name = {text}, r = {float}; UPDATE vms SET ok = ({bool}), b = {$bytes}, at = {time} WHERE {bool};
		INSERT INTO vms (id, n, r, ok, name, b) VALUES (9, {?int}, {?float}, {?bool}, {?text}, {$bytes});
		INSERT INTO vms (id, n, name) SELECT id + 10, {int}, {text} FROM vms`,
	"read": `SELECT id, {any} FROM vms; SELECT id, {any} FROM vms WHERE {bool}; SELECT id FROM vms WHERE {bool}; SELECT id, {like} FROM vms
		SELECT id FROM vms WHERE {like}; SELECT id, (SELECT o.n FROM vms o WHERE o.id = vms.id + 1) FROM vms WHERE n {op} (SELECT '80'::bigint); SELECT id FROM vms WHERE {like} ORDER BY id LIMIT 2; SELECT id, {number} FROM vms; SELECT id, {number} FROM vms;
		SELECT id FROM vms ORDER BY {key}, id; SELECT id FROM vms ORDER BY {column} {direction}, id {direction} LIMIT 2 OFFSET 1;
		SELECT {column} AS v, id FROM vms ORDER BY 1 {direction}, 2 LIMIT 3; SELECT id, {json} AS v FROM vms ORDER BY v {direction}, id;
		SELECT id FROM (SELECT id FROM vms ORDER BY {key}, id LIMIT 2) AS s; SELECT n FROM vms UNION SELECT {int} FROM vms ORDER BY 1 {direction};
		SELECT id, rank() OVER (ORDER BY {key}), count(*) OVER (PARTITION BY ok ORDER BY {key}, id ROWS 1 PRECEDING) FROM vms;
		SELECT string_agg(id::text, ',' ORDER BY {key}, id) FROM vms; SELECT {aggregate}, {aggregate} FROM vms WHERE {bool};
		SELECT {column}, {aggregate} FROM vms GROUP BY 1 ORDER BY 1 {direction}; SELECT count(*) FROM vms GROUP BY {any} HAVING count(*) {op} 1;
		SELECT a.id, b.id FROM vms a {join} vms b ON a.id = b.n / 40 ORDER BY b.id {direction}, a.id {direction};
		SELECT a.id, b.id FROM vms a LEFT JOIN vms b ON a.name LIKE b.name || '%'; SELECT a.id, b.n FROM vms a {join} vms b USING (ok, b);
		SELECT sum(({bool})::int)::numeric / count(*), avg({int})::int, max({float})::text FROM vms;
		SELECT count(*) FROM vms HAVING sum({int}) {op} {?int}; SELECT id, (sum({float}) OVER (ORDER BY id))::bigint FROM vms;
		SELECT id FROM (SELECT id, {json} AS v FROM vms) AS s WHERE v {in} ({?text}, {?text});
		WITH s(k, v) AS (SELECT id, {numeric} FROM vms) SELECT k, v / 4, v::int FROM s`,
	"column":    `id; n; r; ok; name; digits; b; at; day`,
	"key":       `{column} {direction}; {int} {direction}; {json} {direction}; {column} IS NULL`,
	"direction": `ASC; DESC; /* ascending */; NULLS FIRST; DESC NULLS LAST`,
	"join":      `JOIN; LEFT JOIN; RIGHT JOIN; FULL JOIN`,
	"aggregate": `count(*); count(DISTINCT {column}); sum(n); avg(n); avg(r); min(name); max({json}); min(at); max(at); sum(n)::numeric / count(*); sum(n * 0.1); round(avg(id), 1)`,
	"like": `name LIKE {?pattern}; name NOT LIKE {?pattern}; {?word} LIKE {?pattern}; {?word} LIKE {?pattern}::text; {?word} LIKE '' || {?pattern};
		{?word} LIKE {?pattern} ESCAPE {'escape}; {?word} NOT LIKE {?pattern} || '' ESCAPE {'escape}; {json} LIKE {?pattern}`,
	"decimal": `0.1; 0.2; 2.5; -1.5; 2.675; 3`,
	"number": `n / 3; n % 7; r / id; ({decimal} + {decimal} = 0.3)::int; ({decimal} * 3)::int; CAST({decimal} AS INTEGER); CAST(r AS BIGINT); n::smallint; round(r); round({decimal}, 2)
		round({numeric}); floor(n) / 3; ceil(r) / 2; sign(r) / 2; coalesce(r, 1) / 2; coalesce(n, 1.5) / 3; {int} / nullif(n, 0); abs({int}) - {decimal};
		length(substr(name, {?int}::int % 1 + 2, 2)); sqrt(abs(r)); power(id, 2) / 3; (random() < 1)::int; CAST({text} AS TEXT) = CAST(n AS TEXT)`,
	"any": `{int}; {float}; {numeric}; {bool}; ({text})::text; ({numeric}) / 3; {int} / (abs({numeric}) + 1); ({bad})::{type}; {badValue}::{type}; ({float} / 3)::text`,
	"int": `n; id; 7; digits::int; {?int}::bigint; (meta->>'port')::integer; r::int; {$float}::float8::int
		({float})::int; ({numeric})::bigint; ({bool})::int; ({int} + {?int}); ({int} / 2); coalesce({int}, {?int}); length({text}); ({int} * 0.5)::int;
		CASE WHEN {bool} THEN {int} ELSE {?int} END; CASE {json} WHEN {?text} THEN 1 ELSE 0 END; CASE {int} WHEN {?int} THEN 1 END; nullif({int}, {?int})`,
	"float": `r; {?float}::float8; (meta->>'load')::double precision; digits::float
		({int})::float8; ({float} / 2); ({float} + {?float}); ({numeric})::float8; coalesce({float}, {?float})`,
	"numeric": `n::numeric; {?float}::numeric; (meta->>'load')::numeric; CAST(id AS NUMERIC); {?float}::numeric(9)
		({int})::numeric; ({float})::decimal; ({numeric} / 4); ({numeric} * -2 / 8); ({numeric})::numeric(9, 0); abs({numeric}); coalesce({numeric}, 1)`,
	"json": `meta->>'port'; meta->>'on'; meta ->> 'load'; meta::jsonb->>'tier'; meta->'in'->'list'->>0; meta->'in'->'list'->>-1; {$json}::jsonb->>'a'
		({json}); coalesce({json}, {?text}); nullif({json}, '80'); CASE WHEN {bool} THEN {json} END`,
	"text": `name; digits; {?text}::text; b::text; ok::text; r::text; {?text}::varchar(2)
		({int})::text; ({bool})::varchar; ({text})::varchar(3); (({json}) || {?text}); upper({json}); ({json})::text; coalesce({text}, {json})`,
	"bool": `ok; {?bool}::boolean; (meta->>'on')::bool; n::int::bool; b = {$bytes}; at {op} {time}; CAST(meta->>'on' AS boolean)
		{int} {op} {?int}; {?int} {op} {int}; {float} {op} ({?float}); {numeric} {op} {?float}; {text} {op} {?text}; ({bool}) {equal} {?bool};
		{json} {equal} {?text}; {?text} {equal} {json}; {json} {op} {'text}; {json} {op} {text}; {json} {in} ({?text}, {?text});
		{int} {in} ({?int}, {?int}); {?int} {in} (({int})::bigint, n); {?text} {in} ({json}, {json}); {text} {in} (SELECT {json} FROM vms WHERE id < 3);
		{int} {between} {?int} AND {?int}; {?int} {between} {int} AND {int}; {json} {between} {'text} AND {'text}; at {between} {time} AND {time};
		{int} {all}({$ints}); {json} {all}({$texts}); {json} {all}(ARRAY[{'text}, {'text}]); {int} {all}(ARRAY[{'int}, 1.5]::int[]); {text} {all}({$texts}::text[]);
		({int}, id) > ({?int}, {?int}); ({json}, id) = ({?text}, 1); {like}; {when}; {int} < {badValue};
		({?bool} OR {bool}); ({bool} AND NOT {?bool}); NOT ({bool}); CASE WHEN {?bool} THEN {bool} END; EXISTS (SELECT 1 FROM vms WHERE {bool})::text = 'true'`,
	"time": `{$time}::timestamp; '2026-01-01T12:00:00.5'::timestamp; CAST('2026-01-01 11:00+02' AS timestamptz); '2025-12-31 23:59:58.7'::timestamp(0)`,
	"times": `SELECT id FROM vms WHERE {when}; SELECT id, {when} FROM vms; SELECT id FROM vms WHERE NOT ({when}) OR {bool}
		SELECT floor(extract(epoch FROM {stored}) / 300) * 300, extract(epoch FROM {stored})::bigint FROM vms`,
	"when": `{stored} {op} {moment}; {moment} {op} {stored}; {stored} {between} {moment} AND {moment}; at {in} ({moment}, {moment}); at {op} day
		{stored} {in} (SELECT day FROM vms WHERE id < 5); {stored} {all}('{2026-03-01,2026-01-01T09:00:00Z}'); (at, id) > ({moment}, 1)`,
	"stored": `at; vms.at; day; coalesce(at, day)`,
	"moment": `{time}; {$time}; {'iso}; {'iso}; {'iso}::date; {'iso}::timestamptz; (SELECT max(day) FROM vms)`,
	"refusable": `DELETE FROM vms WHERE {date} - {date} {op} 3; DELETE FROM vms WHERE day {op} {date} - 7; UPDATE vms SET at = {date} + 1
		DELETE FROM vms WHERE {jsonb} {op} {scalar}; SELECT ({jsonb} || {$json}::jsonb)::text FROM vms; SELECT (meta->'in'->'list') - 0 FROM vms;
		UPDATE vms SET n = (SELECT n FROM vms AS o WHERE o.id = vms.id - 1); DELETE FROM vms RETURNING (SELECT count(*) FROM vms);
		UPDATE vms SET {column} = {badValue}; UPDATE vms SET n = {text}; DELETE FROM vms WHERE {mixed}; {doubtful}; {doubtful}; {doubtful}; {doubtful}`,
	"doubtful": `SELECT id, {odd} FROM vms; SELECT id, {odd} FROM vms; SELECT id, {odd} FROM vms; SELECT id FROM vms WHERE {mixed}; SELECT sum({int}) / count(*) FROM vms;
		SELECT sum(name), avg(digits) FROM vms; SELECT avg(n)::text FROM vms; SELECT id FROM vms ORDER BY meta->'port', id;
		SELECT 1 UNION SELECT 2 INTERSECT SELECT 2; SELECT id, (SELECT n FROM vms) FROM vms`,
	"mixed": `n {op} {badValue}; n {op} name; name {op} 80; {json} {op} 80; n LIKE '8%'; digits {in} (80, 7); n {op} 'two'; r {op} b`,
	"odd": `id / n; id % n; r / 0; 1 / {?int}::int; (n * 1000)::smallint; CAST(n * 100000000 AS INTEGER); '70000'::smallint; n * 9223372036854775807; CAST(name AS INTEGER);
		{decimal}::numeric(5, 2)::text; ({numeric})::text; n::numeric(2); r::real / 3; name::char(5); 5.5 % 2; mod(n, 3) / 2; sqrt(r); ln(n); name + 1; 'a' || id + 1;
		name || {column}; concat(name, {column}); substr(name, -1, 3); substring(name, 'e.'); format('%L', name); '[1, 2]'::jsonb = '[1,2]'::jsonb; name LIKE 'we\';
		'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'::uuid = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'; '2026-01-01 10:00+02'::timestamp`,
	"date":     `day; {'iso}::date; date(at); (SELECT min(day) FROM vms); coalesce(day, '2026-01-05')`,
	"jsonb":    `meta->'port'; (meta->'in'->'list'->-1); coalesce(meta->'port', '0')`,
	"scalar":   `'100'; '80'::jsonb; 1000; meta->'load'`,
	"bad":      `name; meta->>'tier'`,
	"badValue": `'12x'; ''; '2020-01-01'; '1,2'`,
	"type":     `int; float8; numeric; bool; date; uuid; json`,
	"op":       `<; <=; >; >=; {equal}; {equal}`,
	"equal":    `=; <>; IS DISTINCT FROM; IS NOT DISTINCT FROM`,
	"in":       `IN; NOT IN`,
	"between":  `BETWEEN; NOT BETWEEN`,
	"all":      `= ANY; <> ALL`,
}

// samples are the values for {$kind}, for the string {'kind}, and for {?kind}, which is either.
var samples = map[string][]any{
	"int":     {int64(0), int64(2), int64(-7), int64(80), int64(443)},
	"float":   {0.5, 2.5, -1.5, 2.0, 0.25},
	"bool":    {true, false},
	"text":    {"80", "443", "8080", "true", "1", "0.50", "007", "gold", "it's", ""},
	"word":    {"tmp_1", "TMP_2", "tmpx", "50%", `a\b`, "a*[b]?", "é", "a!b"},
	"pattern": {"tmp%", `tmp\_%`, "tmp!_%", "W%", "w_b", "_", "%", `%\%`, `a\\b`, `a\b`, "a!!b", "a*[b]?", "*", "t%e", "[a-z]%", "%!%"},
	"escape":  {"!", `\`, ""},
	"json":    {`{"a": 80}`, `{"a": true}`, `{}`},
	"bytes":   {[]byte("A"), []byte{0, 0xff}},
	"time":    {time.Date(2026, 1, 1, 9, 0, 0, 0, time.UTC), time.Date(2026, 1, 1, 12, 0, 0, 25e7, time.UTC)},
	"iso":     {"2026-01-01", "2026-01-01T09:00:00Z", "2026-01-01T12:00:00.500+00:00", "2026-01-01 12:00:00.500001", "2026-03-01 00:00+00"},
	"ints":    {[]int64{80, 2}, []int64{}, []int64(nil)},
	"texts":   {[]string{"80", "true", "0.50"}, []string{"8080", "web"}, []string{}, []string(nil)},
}

var placeholder = regexp.MustCompile(`\{[$'?]?\w+\}`)

// drawStatement returns the statement of a kind and a seed, and its arguments.
func drawStatement(kind string, seed uint64) (sql string, args []any) {
	random := rand.New(rand.NewPCG(seed, 0))
	var expand func(name string, depth int) string
	expand = func(name string, depth int) string {
		if forms, ok := grammar[name]; ok {
			if depth > 2 {
				forms, _, _ = strings.Cut(forms, "\n")
			}
			list := strings.FieldsFunc(forms, func(r rune) bool { return r == ';' || r == '\n' })
			form := strings.TrimSpace(list[random.IntN(len(list))])
			return placeholder.ReplaceAllStringFunc(form, func(p string) string { return expand(p[1:len(p)-1], depth+1) })
		}
		values := samples[name[1:]]
		v := values[random.IntN(len(values))]
		if name[0] == '\'' || name[0] == '?' && random.IntN(3) == 0 {
			return "'" + strings.ReplaceAll(fmt.Sprint(v), "'", "''") + "'"
		}
		args = append(args, v)
		return fmt.Sprint("$", len(args))
	}
	sql = expand(kind, 0)
	return sql, args
}

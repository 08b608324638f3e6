package sqltest

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqladvice"
)

// Statement is a query whose result does not depend on the order in which rows are stored.
type Statement struct {
	SQL     string
	Args    []record.Value // one for each ? in SQL
	Ordered bool           // the statement defines the order of all its rows
}

func (s Statement) String() string { return fmt.Sprint(s.SQL, " ", s.Args) }

// Inline returns the statement with literals in place of its parameters.
func (s Statement) Inline() Statement {
	for _, arg := range s.Args {
		s.SQL = strings.Replace(s.SQL, "?", literal(arg.Any()), 1)
	}
	s.Args = nil
	return s
}

//go:embed testdata/everyday.sql
var everyday string

// Everyday returns 40 queries of the kind that dashboards ask.
func Everyday() []Statement {
	var out []Statement
	for line := range strings.Lines(everyday) {
		out = append(out, Statement{SQL: strings.TrimSpace(line), Ordered: ordered(line)})
	}
	return out
}

// ordered reports whether sql has an ORDER BY outside all parentheses.
func ordered(sql string) bool {
	at := strings.LastIndex(sql, "ORDER BY")
	return at >= 0 && strings.Count(sql[at:], "(") == strings.Count(sql[at:], ")")
}

type table struct {
	name    string
	region  string   // the name of the column that a router adds
	columns []string // the first is the key
}

var (
	vms    = table{"vms", "region", strings.Fields("id app host state image mem cpu created meta")}
	checks = table{"checks", "region", strings.Fields("id status")}
	hosts  = table{"hosts", "region", strings.Fields("name site")}
	apps   = table{"apps", "region", strings.Fields("name team want")}
	mixed  = table{"mixed", "region", strings.Fields("id word folded padded whole ratio amount untyped")}
	places = table{"places", "fleet_region", strings.Fields("name region")}

	tables = []table{vms, checks, hosts, apps, mixed, places}
)

// constants lists the values that a column is compared with. Other columns get mixedValues.
var constants = map[string][]any{
	"id":      {"m007", "m150", "M150", int64(7), "20", 30.5},
	"app":     {"app00", "app03", "APP03", "app19", "app21", nil},
	"host":    {"ams-h1", "iad-h0", "nrt-h5"},
	"state":   {"started", "failed", "Failed", "stopped "},
	"image":   {"image:v1", "image:v2"},
	"mem":     {int64(256), int64(1024), "512", 512.0, 600.5},
	"cpu":     {int64(10), 30.25, "50", "high"},
	"created": {int64(1_790_180_000_000), "1790360000000"},
	"status":  {"passing", "failing"},
	"name":    {"app03", "app20", "iad-h0", "site0", "SITE1"},
	"site":    {"site0", "site1"},
	"team":    {"team0", "team2"},
	"want":    {int64(8), "12", 15.5},
	"region":  {"ams", "iad", "nrt", "IAD", "iad ", "europe", nil, int64(1)},
}

// pair is two tables, and a condition that joins them into a result of moderate size.
type pair struct {
	a, b table
	on   string
}

var pairs = []pair{
	{vms, checks, "a.id = b.id"},
	{vms, hosts, "a.host = b.name"},
	{apps, vms, "a.name = b.app"},
	{vms, vms, "a.cpu = b.cpu + 1"},
	{hosts, places, "a.site = b.name"},
	{places, apps, "a.region = b.region"},
	{mixed, hosts, "{a.col} = b.region"},
	{mixed, mixed, "{a.col} = {b.col}"},
	{mixed, mixed, "{b.col} = {a.col} AND a.region {op} b.region"},
	{mixed, mixed, "{a.expr} {op} {b.expr} AND b.id < 9"},
}

// grammar lists the alternatives of each rule. In {a.rule}, the rule is about the table with the
// alias a, for which @ then stands. Values can be equal and yet distinguishable, such as 1 and 1.0,
// so no statement shows the value that represents a group.
var grammar = map[string][]string{
	"statement": {
		"SELECT * FROM {a.table} WHERE {a.test}",
		"SELECT {a.key}, {a.expr} FROM {a.table} WHERE {a.cond}",
		"SELECT {a.col}, {a.col} FROM {a.table} WHERE {a.test} AND {a.cond}",
		"SELECT count(*) FROM {a.table} WHERE {a.cond}",
		"SELECT {a.key}, {a.col} FROM {a.table} WHERE {a.cond} ORDER BY {a.expr} {direction}, {a.key} {limit}",
		"SELECT {a.id} FROM {a.table} ORDER BY 1 {direction} {limit}",
		"SELECT {a.region}, {a.aggregate} FROM {a.table} WHERE {a.cond} GROUP BY 1 ORDER BY 1",
		"SELECT min({a.id}), {a.aggregate} FROM {a.table} GROUP BY {a.expr} HAVING count(*) {op} 2",
		"SELECT count(*) FROM (SELECT DISTINCT {a.col}, {a.expr} FROM {a.table} WHERE {a.cond})",
		"SELECT {a.key}, {b.col} FROM {a.table} {join} {b.table} ON {on} WHERE {a.cond}",
		"SELECT {a.col}, {b.key} FROM {a.table} {join} {b.table} ON {on} AND {b.cond}",
		"SELECT {a.id}, {b.id} FROM {a.table} {join} {b.table} ON {on} AND {a.cond} WHERE {b.cond}",
		"SELECT {a.aggregate}, {b.aggregate} FROM {a.table}, {b.table} WHERE {on} AND ({a.cond} OR {b.cond})",
		"SELECT a.id, b.id FROM mixed a {join} mixed b USING ({shared}) WHERE a.id {op} 20",
		"SELECT * FROM vms NATURAL {join} checks WHERE mem {op} 512",
		"SELECT h.site, c.status, sum(v.mem) FROM vms v {join} checks c USING (id) {join} hosts h ON h.name = v.host GROUP BY 1, 2",
		"SELECT {a.key} FROM {a.table} WHERE {a.col} {not}IN (SELECT {b.col} FROM {b.table} WHERE {b.cond})",
		"SELECT {a.key} FROM {a.table} WHERE {a.cond} AND {not}EXISTS (SELECT 1 FROM {b.table} WHERE {on} AND {b.cond})",
		"SELECT {a.id}, (SELECT {b.aggregate} FROM {b.table} WHERE {on}) FROM {a.table} WHERE {a.cond}",
		"SELECT {a.id} FROM {a.table} WHERE {a.col} {op} (SELECT {b.col} FROM {b.table} ORDER BY {b.key} LIMIT 1 OFFSET 4)",
		"WITH w AS {not}MATERIALIZED (SELECT {a.id} AS k, {a.col} AS v FROM {a.table} WHERE {a.cond}) SELECT k, (SELECT count(*) FROM w) FROM w WHERE v {op} {value}",
		"WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 3) SELECT i, {a.aggregate} FROM n LEFT JOIN {a.table} ON {a.col} {op} i GROUP BY i",
		"SELECT {a.id} FROM {a.table} WHERE {a.cond} {compound} SELECT {a.id} FROM {a.table} WHERE {a.cond} ORDER BY 1",
		"SELECT quote({a.col}) FROM {a.table} WHERE {a.cond} {compound} SELECT quote({b.col}) FROM {b.table}",
		"SELECT {a.key}, {a.window} FROM {a.table} WHERE {a.cond}",
		"SELECT k FROM (SELECT {a.id} AS k, {a.region} AS r, {a.window} AS w FROM {a.table}) WHERE w {op} 2 AND r {op} 'iad'",
	},
	"cond": {
		"{@.test}", "{@.test}", "{@.test}", "{@.region} {comparison}", "{@.region} = {value}",
		"({@.cond} OR {@.cond})", "({@.cond} AND {@.cond})", "NOT ({@.cond})",
	},
	"test": {
		"{@.col} {comparison}", "{@.col} {comparison}", "{@.col} {comparison}", "{@.expr} {comparison}",
		"{value} {op} {@.col}", "{@.col} {op} {@.col}", "({@.col}, {@.col}) {op} ({value}, {value})",
	},
	"comparison": {
		"= {value}", "{op} {value}", "{op} {value}", "{op} {value} COLLATE {collation}", "{op} CAST({value} AS {type})",
		"IS {not}NULL", "{not}IN ({value}, {value}, {value})", "{not}BETWEEN {value} AND {value}",
		"{not}LIKE {like}", "{not}GLOB {glob}",
	},
	"expr": {
		"{@.col}", "{@.col}", "+{@.col}", "{@.col} COLLATE {collation}", "CAST({@.col} AS {type})",
		"coalesce({@.col}, {value})", "upper({@.col})", "typeof({@.col})", "CASE {@.col} WHEN {value} THEN 1 ELSE 0 END",
	},
	"aggregate": {
		"count(*)", "count({@.col})", "count(DISTINCT {@.col})", "total({@.col})", "avg({@.col})",
		"max(quote({@.col}))", "count(*) FILTER (WHERE {@.cond})",
	},
	"window": {
		"row_number() OVER (PARTITION BY {@.col} ORDER BY {@.key})", "rank() OVER (ORDER BY {@.col} {direction})",
		"count(*) OVER (PARTITION BY {@.region})", "lag({@.col}) OVER (ORDER BY {@.key})",
		"total({@.col}) OVER (ORDER BY {@.key} ROWS 2 PRECEDING)",
	},
	"key":       {"{@.id}, {@.region}"},
	"op":        {"=", "=", "<>", "<", "<=", ">", ">=", "IS", "IS NOT"},
	"not":       {"", "NOT "},
	"join":      {"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN"},
	"shared":    {"word", "folded", "padded", "amount", "untyped", "whole, region"},
	"compound":  {"UNION", "UNION ALL", "INTERSECT", "EXCEPT"},
	"collation": {"BINARY", "NOCASE", "RTRIM"},
	"type":      {"TEXT", "INTEGER", "REAL", "NUMERIC"},
	"direction": {"ASC", "DESC", "NULLS LAST", "DESC NULLS FIRST"},
	"limit":     {"LIMIT 1", "LIMIT 10", "LIMIT 7 OFFSET 5"},
	"like":      {"'a%'", "'A_'", "'%1'", "'1%'", "'IAD%'", "'a!%' ESCAPE '!'"},
	"glob":      {"'a*'", "'[A-Z]*'", "'1*'", "'*0'"},
}

// Draw returns a random statement about the tables of [Schema] that a node accepts.
func Draw(rng *rand.Rand) Statement {
	for {
		d := drawing{rng: rng, pair: pick(rng, pairs)}
		sql := d.expand("{statement}")
		s := Statement{SQL: sql, Args: d.args, Ordered: ordered(sql)}
		if !Refused(s) && !Refused(s.Inline()) {
			return s
		}
	}
}

// declared has the columns of each table of Schema.
var declared = func() map[string][]dbfile.Column {
	all := map[string][]dbfile.Column{}
	for _, create := range regexp.MustCompile(`TABLE (\w+) \(([^;]*)\);`).FindAllStringSubmatch(Schema, -1) {
		for item := range strings.SplitSeq(create[2], ",") {
			words := append(strings.Fields(item), "")
			all[create[1]] = append(all[create[1]], dbfile.Column{Name: words[0], Type: words[1]})
		}
	}
	for _, t := range tables {
		all[t.name] = append(all[t.name], dbfile.Column{Name: t.region})
	}
	return all
}()

// Refused reports whether a statement orders a number against text, and so gets no answer.
func Refused(s Statement) bool {
	check := sqladvice.Review(s.SQL, declared)
	return check != nil && check(s.Args) != nil
}

// drawing is a statement that is being written from left to right.
type drawing struct {
	rng    *rand.Rand
	pair   pair
	column string // the column that was named last; values are chosen to suit it
	args   []record.Value
}

var placeholder = regexp.MustCompile(`\{(?:([ab])\.)?(\w+)\}`)

func (d *drawing) expand(text string) string {
	return placeholder.ReplaceAllStringFunc(text, func(found string) string {
		match := placeholder.FindStringSubmatch(found)
		return d.rule(match[1], match[2])
	})
}

func (d *drawing) rule(alias, name string) string {
	t := d.pair.a
	if alias == "b" {
		t = d.pair.b
	}
	switch name {
	case "table":
		return t.name + " " + alias
	case "id":
		return alias + "." + t.columns[0]
	case "col":
		d.column = pick(d.rng, t.columns)
		return alias + "." + d.column
	case "region":
		d.column = "region"
		return alias + "." + t.region
	case "on":
		return d.expand(d.pair.on)
	case "value":
		return d.value()
	}
	return d.expand(strings.ReplaceAll(pick(d.rng, grammar[name]), "@", alias))
}

func (d *drawing) value() string {
	values, ok := constants[d.column]
	if !ok {
		values = mixedValues
	}
	v := pick(d.rng, values)
	if d.rng.IntN(3) > 0 {
		return literal(v)
	}
	d.args = append(d.args, record.Of(v))
	return "?"
}

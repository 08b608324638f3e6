package subscription_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
)

// grammar generates SELECTs from rules, in which every part can appear in every other.
// Queries that SQLite refuses are skipped. It generates no query with several correct
// results: no LIMIT without a complete order, and no sums that overflow.
type grammar struct {
	*wild
	params bool // generate parameters in place of some values
	ctes   []relation
	n      int // counter for new names
}

// relation is a source in FROM, with its name and the names of its columns.
type relation struct {
	name    string
	columns []string
}

// makeViews adds views, so that queries read views too. It skips those that db refuses.
func (w *wild) makeViews(t *testing.T, db *sqlite.DB) (out []string) {
	g := grammar{wild: w}
	for len(out) < 3 {
		name := g.name("v")
		sql, columns := g.named(2)
		if _, err := db.Describe(t.Context(), sqlite.Query{SQL: sql}); err == nil {
			out = append(out, "CREATE VIEW "+name+" ("+strings.Join(columns, ", ")+") AS "+sql)
			w.views = append(w.views, relation{name, columns})
		}
	}
	return out
}

func (g *grammar) name(of string) string {
	g.n++
	return fmt.Sprint(of, g.n)
}

// statement returns a complete query.
func (w *wild) statement() string {
	g := grammar{wild: w, params: w.IntN(3) == 0}
	with := ""
	for range w.IntN(12) / 9 {
		name := g.name("c")
		sql, columns := g.named(1)
		with += w.pick("", ", ") + name + "(" + strings.Join(columns, ", ") + ") AS " + w.pick("", "MATERIALIZED ", "NOT MATERIALIZED ") + "(" + sql + ")"
		g.ctes = append(g.ctes, relation{name, columns})
	}
	if with = strings.TrimPrefix(with, ", "); with != "" {
		with = "WITH " + with + " "
	} else if w.IntN(30) == 0 {
		with = "WITH RECURSIVE r(v) AS (SELECT 1 UNION SELECT v + 1 FROM r WHERE v < " + w.pick("4", "(SELECT count(*) FROM t1)") + ") "
		g.ctes = append(g.ctes, relation{"r", []string{"v"}})
	}
	sql, _ := g.query(2, w.IntN(4))
	return with + sql
}

// named returns a query with a few named columns.
func (g *grammar) named(depth int) (sql string, columns []string) {
	sql, n := g.query(depth, 1+g.IntN(3))
	for range n {
		columns = append(columns, g.name("x"))
	}
	return sql, columns
}

// query returns a query with the given number of columns, or a random number for 0.
func (g *grammar) query(depth, columns int) (string, int) {
	if columns == 0 {
		columns = 1 + g.IntN(3)
	}
	sql := g.simple(depth, columns)
	if g.IntN(8) == 0 {
		sql += g.pick(" UNION ", " UNION ALL ", " EXCEPT ", " INTERSECT ") + g.simple(depth, columns)
		if g.IntN(3) == 0 {
			sql += " ORDER BY " + ordinals(columns) + " LIMIT 3"
		}
	}
	return sql, columns
}

func ordinals(n int) string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprint(i+1))
	}
	return strings.Join(out, ", ")
}

// simple returns a single SELECT.
func (g *grammar) simple(depth, columns int) string {
	from, scope, keys := g.from(depth)
	where := ""
	if g.IntN(3) > 0 {
		where = " WHERE " + g.condition(depth, scope)
	}
	var terms []string
	switch g.IntN(8) {
	case 0: // one row
		for range columns {
			terms = append(terms, g.aggregate(depth, scope))
		}
		return "SELECT " + strings.Join(terms, ", ") + from + where
	case 1: // groups
		var by []string
		for i := range columns {
			if i > 0 && g.IntN(2) == 0 {
				terms = append(terms, g.aggregate(depth, scope))
				continue
			}
			term := g.expression(depth, scope)
			terms, by = append(terms, term), append(by, g.pick(term, fmt.Sprint(i+1)))
		}
		having := ""
		if g.IntN(2) == 0 {
			having = " HAVING " + g.aggregate(depth, scope) + g.pick(" > 1", " IS NOT NULL", " = "+g.literal())
		}
		return "SELECT " + strings.Join(terms, ", ") + from + where + " GROUP BY " + strings.Join(by, ", ") + having
	case 2: // windows
		terms = append(terms, g.window(scope, keys))
	}
	for len(terms) < columns {
		terms = append(terms, g.expression(depth, scope))
	}
	distinct, order := "", ""
	switch g.IntN(8) {
	case 0, 1:
		if distinct = "DISTINCT "; g.IntN(2) == 0 {
			order = " ORDER BY " + ordinals(columns) + " LIMIT " + g.pick("1", "2", "3 OFFSET 1")
		}
	case 2, 3:
		if order = " ORDER BY " + g.expression(0, scope) + g.pick("", " DESC", " NULLS LAST"); keys != nil {
			order += ", " + strings.Join(keys, ", ") + g.pick("", " LIMIT 2", " LIMIT 1, 3")
		}
	}
	return "SELECT " + distinct + strings.Join(terms, ", ") + from + where + order
}

// from returns a FROM clause with one to three sources, its columns, and the columns that
// order its rows completely; nil if there are none.
func (g *grammar) from(depth int) (sql string, scope, keys []string) {
	whole := true
	for i := range 1 + g.IntN(8)/6 + g.IntN(8)/7 {
		alias := g.name("a")
		src, columns, key := g.source(depth)
		if i > 0 {
			sql += g.pick(" JOIN ", " LEFT JOIN ", " LEFT JOIN ", " RIGHT JOIN ", " FULL JOIN ", ", ", " CROSS JOIN ", " NATURAL JOIN ", " NATURAL LEFT JOIN ")
		}
		on := i > 0 && !strings.HasSuffix(sql, ", ") && !strings.Contains(sql[max(0, len(sql)-20):], "NATURAL")
		sql += src + g.pick(" ", " AS ") + alias
		var mine []string
		for _, c := range columns {
			mine = append(mine, alias+"."+c)
		}
		if on {
			sql += " ON " + mine[g.IntN(len(mine))] + g.pick(" = ", " = ", " IS ", " < ") + scope[g.IntN(len(scope))]
		}
		for _, k := range key {
			keys = append(keys, alias+"."+k)
		}
		whole = whole && key != nil
		scope = append(scope, mine...)
	}
	if !whole {
		keys = nil
	}
	return " FROM " + sql, scope, keys
}

// source returns a source, in most cases a table. The key is nil for other sources.
func (g *grammar) source(depth int) (sql string, columns, key []string) {
	if others := slices.Concat(g.views, g.ctes); len(others) > 0 && g.IntN(4) == 0 {
		r := others[g.IntN(len(others))]
		return r.name, r.columns, nil
	}
	if depth > 0 && g.IntN(8) == 0 {
		inner, columns := g.subquery(depth - 1)
		return inner, columns, nil
	}
	t := g.tables[g.IntN(len(g.tables))]
	return t.name, t.all, t.key
}

func (g *grammar) subquery(depth int) (string, []string) {
	name := g.name("s")
	sql, columns := g.named(depth)
	return "(WITH " + name + "(" + strings.Join(columns, ", ") + ") AS (" + sql + ") SELECT * FROM " + name + ")", columns
}

func (g *grammar) literal() string {
	if g.params && g.IntN(3) == 0 {
		return g.pick("?", "?1", "?2", ":a", "@b", "$c", "?")
	}
	return g.value()
}

// expression returns an expression that depends on a row.
func (g *grammar) expression(depth int, scope []string) string {
	c := scope[g.IntN(len(scope))]
	if depth == 0 || g.IntN(3) > 0 {
		return c
	}
	d := g.expression(depth-1, scope)
	switch g.IntN(9) {
	case 0:
		return "(" + g.scalar(depth-1, scope) + ")"
	case 1:
		return "EXISTS (" + g.correlated(depth-1, scope) + ")"
	case 2:
		return "CASE WHEN " + g.condition(depth-1, scope) + " THEN " + c + " ELSE " + d + " END"
	case 3:
		return c + " " + g.pick("||", "IS", "=", "<", "LIKE") + " " + d
	}
	call := g.pick("upper(%s)", "typeof(%s)", "coalesce(%s, 'none')", "quote(%s)", "CAST(%s AS TEXT)", "length(%s)", "+%s", "(%s)", "substr(%s, 1, 1)")
	return strings.Replace(call, "%s", d, 1)
}

// scalar returns a subquery with one value. It may depend on the outer row.
func (g *grammar) scalar(depth int, outside []string) string {
	from, scope, _ := g.from(depth)
	return "SELECT " + g.aggregate(0, scope) + from + " WHERE " + g.condition(depth, append(scope, outside...))
}

func (g *grammar) correlated(depth int, outside []string) string {
	from, scope, _ := g.from(depth)
	return "SELECT 1" + from + " WHERE " + scope[g.IntN(len(scope))] + g.pick(" = ", " IS ", " > ") + outside[g.IntN(len(outside))]
}

func (g *grammar) condition(depth int, scope []string) string {
	c := scope[g.IntN(len(scope))]
	var one string
	switch v := g.literal(); g.IntN(14) {
	case 0:
		one = c + g.pick(" IS ", " <> ", " > ", " >= ", " IS NOT ", " LIKE ") + v
	case 1:
		one = c + g.pick(" IN (", " NOT IN (") + v + ", " + g.literal() + ")"
	case 2:
		one = c + " BETWEEN " + v + " AND " + g.literal()
	case 3:
		one = c + " = " + scope[g.IntN(len(scope))]
	case 4:
		one = c + g.pick(" IS NULL", " NOTNULL", " = "+v+" COLLATE NOCASE", " COLLATE NOCASE = "+v)
	case 5:
		if one = c; depth > 0 {
			one = g.expression(depth, scope)
		}
	case 6:
		if one = v + " = " + c; depth > 0 {
			sql, _ := g.query(depth-1, 1)
			one = c + g.pick(" IN (", " NOT IN (") + sql + ")"
		}
	case 7:
		if one = "NOT " + c; depth > 0 {
			one = g.pick("", "NOT ") + "EXISTS (" + g.correlated(depth-1, scope) + ")"
		}
	default:
		one = c + " = " + v
	}
	if g.IntN(3) == 0 {
		return one + g.pick(" AND ", " AND ", " OR ") + g.condition(0, scope)
	}
	return one
}

func (g *grammar) aggregate(depth int, scope []string) string {
	c := g.expression(depth, scope)
	return g.pick("count(*)", "count("+c+")", "count(DISTINCT "+c+")", "max("+c+")", "min("+c+")", "total("+c+")",
		"count(*) FILTER (WHERE "+g.condition(0, scope)+")", "group_concat("+c+", '-' ORDER BY quote("+c+"))", "max("+c+") || min("+c+")")
}

func (g *grammar) window(scope, keys []string) string {
	c := scope[g.IntN(len(scope))]
	if keys == nil {
		return "count(*) OVER (PARTITION BY " + c + ")"
	}
	order := " ORDER BY " + strings.Join(keys, ", ")
	return g.pick("row_number() OVER (", "lag("+c+") OVER (", "first_value("+c+") OVER (", "count(*) OVER (", "ntile(2) OVER (") +
		g.pick("", "PARTITION BY "+scope[g.IntN(len(scope))]) + order + ")"
}

// arguments returns values for the parameters of a query that can be watched.
func (w *wild) arguments(n *node, sql string) (out []any, err error) {
	d, err := n.db.Describe(n.ctx(), sqlite.Query{SQL: sql})
	if err == nil && len(d.Tables) == 0 {
		err = errors.New("it reads no table")
	}
	if err != nil {
		return nil, err
	}
	for range d.Parameters {
		out = append(out, []any{"web", "Web", "db", 1, 2, 1.0, "1", nil, []byte("web"), -1 << 63, ""}[w.IntN(11)])
	}
	return out, nil
}

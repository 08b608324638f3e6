package pgselect

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

func (p *parser) seesQuery() bool { return p.sees("SELECT") || p.sees("WITH") || p.sees("VALUES") }

// query reads a SELECT with its WITH, UNIONs, ORDER BY and LIMIT.
func (p *parser) query() Relation {
	defer p.nest()()
	outer := p.scope
	defer func() { p.scope = outer }()
	with := &scope{outer: outer, with: map[string]Relation{}}
	p.scope = with
	for more := p.take("WITH"); more; more = p.take(",") {
		if p.sees("RECURSIVE") {
			p.unexpected()
		}
		name, columns := p.name(), p.columnNames()
		p.want("AS", "(")
		with.with[name] = rename(p.subquery(), columns)
	}
	r := p.term()
	for op := p.takeOne("UNION", "EXCEPT"); op != ""; op = p.takeOne("UNION", "EXCEPT") {
		op += " " + p.takeOne("ALL")
		p.scope = with
		next := p.term()
		r.SQL = p.write("%s %s %s", r.SQL, op, next.SQL)
		for i := range min(len(r.Columns), len(next.Columns)) {
			r.Columns[i].Kind = common([]Expr{r.Columns[i], next.Columns[i]})
		}
	}
	r.SQL += p.orderBy(r.Columns) + p.limit()
	return r
}

// subquery reads a query and the parenthesis that ends it.
func (p *parser) subquery() Relation {
	r := p.query()
	p.want(")")
	r.SQL = p.write("(%s)", r.SQL)
	return r
}

// term reads one side of a UNION. It leaves the names of a SELECT in scope, for ORDER BY.
func (p *parser) term() Relation {
	switch {
	case p.take("("):
		r := p.subquery()
		r.SQL = "SELECT * FROM " + r.SQL
		return r
	case p.take("VALUES"):
		return p.values()
	}
	p.want("SELECT")
	distinct := p.takeOne("DISTINCT", "ALL")
	s := &scope{outer: p.scope}
	p.scope = s

	// The columns need the names of FROM, which follows them.
	items, from := p.rest, "(SELECT 1)"
	var columns []Expr
	if at := p.findFrom(); at < 0 {
		columns = slices.Concat(list(p, p.item)...)
	} else {
		p.rest = items[at+1:]
		from = p.from()
		after := p.rest
		p.rest = items[:at+1]
		columns = slices.Concat(list(p, p.item)...)
		p.want("FROM")
		p.rest = after
	}
	if len(s.sets) > 0 {
		from = p.write("%s, json_each(generate_series(1, max(0, %s))) AS %s", from, strings.Join(s.sets, ", "), s.setAlias)
	}
	sql := p.write("SELECT %s %s FROM %s WHERE %s%s", distinct, numbered(columns), from, p.condition("WHERE"), s.joined())
	if p.take("GROUP", "BY") {
		sql += " GROUP BY " + join(list(p, func() Expr { return p.key(columns) }))
	}
	if p.sees("HAVING") {
		sql += " HAVING " + p.condition("HAVING")
	}
	return Relation{SQL: sql, Columns: columns}
}

func (p *parser) values() Relation {
	rows := list(p, func() []Expr {
		p.want("(")
		row := list(p, p.expr)
		p.want(")")
		return row
	})
	columns := slices.Clone(rows[0])
	for i := range columns {
		columns[i].Name = "column" + strconv.Itoa(i+1)
		columns[i].SQL = columns[i].Name
	}
	texts := make([]string, len(rows))
	for i, row := range rows {
		texts[i] = "(" + join(row) + ")"
	}
	return Relation{SQL: p.write("SELECT %s FROM (VALUES %s)", numbered(columns), strings.Join(texts, ", ")), Columns: columns}
}

// findFrom returns the position of the FROM of the SELECT that has just begun; -1 if it has none.
func (p *parser) findFrom() int {
	for i := 0; i < len(p.rest); i++ {
		switch t := p.rest[i]; {
		case t.Is("("):
			i = sqltext.Closing(p.rest, i)
		case t.Is(")"), t.Is("SELECT"):
			return -1
		case t.Is("FROM") && (i == 0 || !p.rest[i-1].Is("DISTINCT") && !p.rest[i-1].Is("AS")):
			return i
		}
	}
	return -1
}

// item reads a column of a SELECT, or a star.
func (p *parser) item() []Expr {
	if p.sees("FROM") { // as in EXISTS (SELECT FROM t)
		return []Expr{{SQL: "NULL", Name: "?column?"}}
	}
	if p.take("*") {
		return p.star("")
	}
	if len(p.rest) > 2 && p.rest[1].Is(".") && p.rest[2].Is("*") {
		alias := p.name()
		p.want(".", "*")
		return p.star(alias)
	}
	e := p.expr()
	e.Name = cmp.Or(p.alias(), e.Name, "?column?")
	return []Expr{e}
}

// numbered returns the columns of a SELECT, named c1, c2 and so on.
func numbered(columns []Expr) string {
	if len(columns) > maxColumns {
		panic(sqlstate.OverLimit.Errorf("the statement has more than %d columns", maxColumns))
	}
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].SQL += " AS c" + strconv.Itoa(i+1)
	}
	return join(columns)
}

// condition reads a clause such as WHERE. Without the clause it is true.
func (p *parser) condition(keyword string) string {
	if !p.take(keyword) {
		return "1"
	}
	return p.coerce(p.expr(), Bool).SQL
}

// key reads a term of ORDER BY or GROUP BY. The name of a column of the result becomes its position.
func (p *parser) key(columns []Expr) Expr {
	if t, before := p.peek(), p.rest; t.Kind == sqltext.Word || t.Kind == sqltext.Name {
		name := p.name()
		at := slices.IndexFunc(columns, func(c Expr) bool { return c.Name == name })
		if at >= 0 && (len(p.rest) == 0 || p.sees(",") || p.sees(")") || p.sees(";") || p.seesClause()) {
			return Expr{SQL: strconv.Itoa(at + 1)}
		}
		p.rest = before
	}
	return p.expr()
}

func (p *parser) orderBy(columns []Expr) string {
	if !p.take("ORDER", "BY") {
		return ""
	}
	return " ORDER BY " + join(list(p, func() Expr {
		key, order, nulls := p.key(columns), p.takeOne("ASC", "DESC"), "LAST"
		if order == "DESC" {
			nulls = "FIRST"
		}
		if p.take("NULLS") {
			nulls = p.takeOne("FIRST", "LAST")
		}
		return Expr{SQL: p.write("%s %s NULLS %s", key.SQL, order, nulls)}
	}))
}

func (p *parser) limit() string {
	limit, offset := "NULL", "NULL"
	for {
		switch {
		case p.take("LIMIT", "ALL"):
		case p.take("LIMIT"):
			limit = p.coerce(p.expr(), Int).SQL
		case p.take("OFFSET"):
			offset = p.coerce(p.expr(), Int).SQL
		case limit == "NULL" && offset == "NULL":
			return ""
		default:
			return p.write(" LIMIT coalesce(%s, -1) OFFSET coalesce(%s, 0)", limit, offset)
		}
	}
}

// clauses are the keywords that can follow a column or a table, so they are no alias without AS.
var clauses = strings.Fields(`FROM WHERE GROUP HAVING WINDOW ORDER LIMIT OFFSET FETCH FOR UNION EXCEPT INTERSECT INTO
	JOIN INNER LEFT RIGHT FULL CROSS NATURAL ON USING WITH ASC DESC NULLS`)

func (p *parser) seesClause() bool { return slices.ContainsFunc(clauses, p.peek().Is) }

// alias reads an alias, if there is one.
func (p *parser) alias() string {
	if kind := p.peek().Kind; p.take("AS") || kind == sqltext.Name || kind == sqltext.Word && !p.seesClause() {
		return p.name()
	}
	return ""
}

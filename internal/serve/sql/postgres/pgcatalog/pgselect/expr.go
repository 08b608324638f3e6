package pgselect

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// bare are the functions that take no parentheses.
var bare = map[string]bool{"current_user": true, "session_user": true, "current_role": true, "user": true, "current_catalog": true, "current_schema": true}

// IsBare reports whether a word calls a function without parentheses, as current_user does.
func IsBare(word string) bool { return bare[word] }

// primary reads an expression without operators.
func (p *parser) primary() Expr {
	switch t := p.peek(); {
	case t.Kind == sqltext.Number:
		if _, err := strconv.ParseInt(t.Text, 10, 64); err != nil {
			return Expr{SQL: p.next().Text, Kind: Real}
		}
		return Expr{SQL: p.next().Text, Kind: Int}
	case t.Kind == sqltext.String && strings.Count(t.Text, "'")%2 == 0 && t.Text[0] == '\'', t.Is("NULL"):
		return Expr{SQL: p.next().Text}
	case t.Kind == sqltext.Parameter:
		n, err := strconv.Atoi(strings.TrimPrefix(p.next().Text, "$"))
		if err != nil || n < 1 || n > len(p.args) {
			panic(sqlstate.SyntaxError.Errorf("there is no parameter %s", t.Text))
		}
		return Expr{SQL: p.write("(%s)", schema.Literal(p.args[n-1])), parameter: n}
	case t.Is("TRUE"), t.Is("FALSE"):
		return Expr{SQL: p.next().Text, Kind: Bool}
	case p.take("CASE"):
		return p.choice()
	case p.take("CAST", "("):
		e := p.expr()
		p.want("AS")
		e = p.castAsWritten(e)
		p.want(")")
		return e
	case p.take("EXISTS", "("):
		return Expr{SQL: "(EXISTS " + p.subquery().SQL + ")", Kind: Bool, Name: "exists"}
	case p.take("ARRAY", "("):
		return p.collect(p.subquery())
	case p.take("ARRAY", "["):
		return p.arrayOf(p.arguments("]")...)
	case p.take("("):
		if p.seesQuery() {
			r := p.subquery()
			return Expr{SQL: r.SQL, Kind: cmp.Or(r.Columns[0].Kind, Text), Name: r.Columns[0].Name}
		}
		e := p.expr()
		p.want(")")
		return e
	case p.seesClause() && !t.Is("LEFT") && !t.Is("RIGHT"):
		p.unexpected()
	}
	quoted := p.peek().Kind == sqltext.Name
	qualifier, name := p.path()
	switch {
	case p.take("("):
		return p.call(name)
	case bare[name] && qualifier == "" && !quoted:
		return p.apply(name, nil)
	}
	return p.column(qualifier, name)
}

// postfix reads the casts, subscripts, fields and collations that follow e.
func (p *parser) postfix(e Expr) Expr {
	for {
		switch name := e.Name; {
		case p.take("::"):
			e = p.castAsWritten(e)
		case p.take("COLLATE"):
			p.path() // the catalog has only the collation C
		case p.take("["):
			e = p.at(p.array(e), p.coerce(p.expr(), Int), lowerBound(e))
			e.Name = name
			p.want("]")
		case p.sees(".", "x") || p.sees(".", "n"): // of _pg_expandarray
			p.next()
			name = p.name()
			e = p.template(Int, "($1 ->> '"+name+"')", e)
			e.Name = name
		default:
			return e
		}
	}
}

// choice reads what follows CASE.
func (p *parser) choice() Expr {
	var subject *Expr
	if !p.sees("WHEN") {
		subject = new(p.expr())
	}
	var tests, results []Expr
	for p.take("WHEN") {
		test := p.expr()
		if subject != nil {
			test = p.compare("=", *subject, test)
		}
		p.want("THEN")
		tests, results = append(tests, p.coerce(test, Bool)), append(results, p.expr())
	}
	var otherwise Expr
	if p.take("ELSE") {
		otherwise = p.expr()
		tests, results = append(tests, Expr{SQL: "1"}), append(results, otherwise)
	}
	p.want("END")
	results, kind := p.unify(results)
	var sql strings.Builder
	for i := range tests {
		sql.WriteString(p.write(" WHEN %s THEN %s", tests[i].SQL, results[i].SQL))
	}
	return Expr{SQL: "CASE" + sql.String() + " END", Kind: kind, Name: cmp.Or(otherwise.Name, "case")}
}

// arguments reads a list of expressions, and the character that ends it.
func (p *parser) arguments(end string) []Expr {
	if p.take(end) {
		return nil
	}
	args := list(p, p.expr)
	p.want(end)
	return args
}

// call reads a call from after its parenthesis.
func (p *parser) call(name string) Expr {
	var args []Expr
	distinct := p.takeOne("DISTINCT")
	switch side := p.takeOne("BOTH", "LEADING", "TRAILING"); {
	case side != "":
		characters := p.expr()
		p.want("FROM")
		name, args = map[string]string{"BOTH": "btrim", "LEADING": "ltrim", "TRAILING": "rtrim"}[side], []Expr{p.expr(), characters}
	case name == "count" && p.take("*"), p.sees(")"):
	default:
		args = list(p, p.expr)
		if name == "substring" && len(args) == 1 && (p.sees("FROM") || p.sees("FOR")) {
			args = append(args, Expr{SQL: "1", Kind: Int})
			if p.take("FROM") {
				args[1] = p.expr()
			}
			if p.take("FOR") {
				args = append(args, p.expr())
			}
		}
	}
	order := p.orderBy(nil)
	p.want(")")
	e := p.aggregate(name, args, distinct, order)
	if p.take("OVER", "(") {
		e.SQL += " OVER ("
		if p.take("PARTITION", "BY") {
			e.SQL += "PARTITION BY " + join(list(p, p.expr))
		}
		e.SQL += p.orderBy(nil) + ")"
		p.want(")")
	}
	return e
}

func (p *parser) apply(name string, args []Expr) Expr { return p.aggregate(name, args, "", "") }

// aggregate translates a call, which may have DISTINCT before its arguments and ORDER BY after them.
func (p *parser) aggregate(name string, args []Expr, distinct, order string) Expr {
	e, ok := p.arrayFunction(name, args)
	f, known := p.catalog.Function(name)
	switch {
	case ok:
	case !known && !strings.HasSuffix(name, "_agg") && p.scope.isEmpty(): // it is never called
		e = void
	case !known && strings.HasPrefix(name, "pg_") && slices.ContainsFunc(args, func(e Expr) bool { return e.Kind == Void }):
		e = void // these functions are NULL for NULL
	case !known:
		panic(sqlstate.UnknownFunction.Errorf("the system catalog has no function %s", name))
	default:
		for i := range args {
			if len(f.Takes) > 0 {
				args[i] = p.cast(args[i], f.Takes[min(i, len(f.Takes)-1)])
			}
		}
		if element, isArray := f.Result.Element(); element == Untyped {
			args, f.Result = p.unify(args)
			if isArray {
				f.Result += "[]"
			}
		}
		before, after, all := strings.Cut(f.SQL, "$*")
		e = p.template(f.Result, before, args...)
		if all {
			e.SQL = p.write("%s%s %s%s%s", e.SQL, distinct, join(args), order, after)
		}
	}
	e.Name = name
	return e
}

// template returns sql with args in place of $1 to $3.
func (p *parser) template(kind Kind, sql string, args ...Expr) Expr {
	var pairs []string
	for i, mark := range []string{"$1", "$2", "$3"} {
		switch {
		case i < len(args):
			pairs = append(pairs, mark, args[i].SQL)
		case strings.Contains(sql, mark):
			panic(sqlstate.UnknownFunction.Errorf("a function has too few arguments"))
		}
	}
	return Expr{SQL: p.write("%s", strings.NewReplacer(pairs...).Replace(sql)), Kind: kind}
}

package pgselect

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// How tightly operators bind. Source: https://www.postgresql.org/docs/15/sql-syntax-lexical.html#SQL-PRECEDENCE
const (
	levelOr = iota + 1
	levelAnd
	levelNot
	levelIs
	levelCompare
	levelLike
	levelOther
	levelAdd
	levelMultiply
	levelSign
)

var levels = map[string]int{
	"OR": levelOr, "AND": levelAnd, "IS": levelIs, "ISNULL": levelIs, "NOTNULL": levelIs,
	"=": levelCompare, "<>": levelCompare, "!=": levelCompare, "<": levelCompare, "<=": levelCompare, ">": levelCompare, ">=": levelCompare,
	"NOT": levelLike, "IN": levelLike, "LIKE": levelLike, "ILIKE": levelLike, "BETWEEN": levelLike,
	"OPERATOR": levelOther, "||": levelOther, "&": levelOther, "|": levelOther, "~": levelOther, "!~": levelOther, "~*": levelOther, "!~*": levelOther,
	"+": levelAdd, "-": levelAdd, "*": levelMultiply, "/": levelMultiply, "%": levelMultiply,
}

// matches has the functions for the operators that match patterns.
var matches = map[string]string{"~": "regexp_match", "~*": "regexp_imatch", "~~": "like_match", "~~*": "like_imatch"}

func (p *parser) expr() Expr { return p.above(0) }

// above reads an expression whose operators bind more tightly than level.
func (p *parser) above(level int) Expr {
	defer p.nest()()
	var e Expr
	switch op := p.takeOne("NOT", "-", "+"); op {
	case "":
		e = p.postfix(p.primary())
	case "NOT":
		e = p.template(Bool, "(NOT $1)", p.coerce(p.above(levelNot), Bool))
	default:
		e = p.operator(op, Expr{SQL: "0", Kind: Int}, p.above(levelSign))
	}
	for {
		t := p.peek()
		op := strings.ToUpper(t.Text)
		if t.Kind == sqltext.String || levels[op] <= level {
			return e
		}
		p.next()
		e = p.infix(e, op)
	}
}

// infix reads what follows an operator.
func (p *parser) infix(left Expr, op string) Expr {
	level := levels[op]
	switch op {
	case "ISNULL", "NOTNULL":
		return p.template(Bool, "($1 "+op+")", left)
	case "IS":
		is := "IS " + p.takeOne("NOT")
		if p.take("DISTINCT", "FROM") {
			return p.compare(is+" DISTINCT FROM", left, p.above(level))
		}
		value := p.takeOne("NULL", "TRUE", "FALSE")
		if value == "" {
			p.unexpected()
		}
		return p.template(Bool, "($1 "+is+" "+value+")", left)
	case "NOT":
		if op = p.takeOne("IN", "LIKE", "ILIKE", "BETWEEN"); op == "" {
			p.unexpected()
		}
		return p.template(Bool, "(NOT $1)", p.infix(left, op))
	case "IN":
		p.want("(")
		if p.seesQuery() {
			r := p.subquery()
			return Expr{SQL: p.write("(%s IN %s)", p.coerce(left, r.Columns[0].Kind).SQL, r.SQL), Kind: Bool}
		}
		all, _ := p.unify(append([]Expr{left}, p.arguments(")")...))
		return Expr{SQL: p.write("(%s IN (%s))", all[0].SQL, join(all[1:])), Kind: Bool}
	case "BETWEEN":
		low := p.above(level)
		p.want("AND")
		all, _ := p.unify([]Expr{left, low, p.above(level)})
		return p.template(Bool, "($1 BETWEEN $2 AND $3)", all...)
	case "LIKE", "ILIKE":
		op = map[string]string{"LIKE": "~~", "ILIKE": "~~*"}[op]
	case "OPERATOR":
		p.want("(")
		p.take("pg_catalog", ".")
		for op = ""; len(op) < 4 && !p.sees(")"); {
			op += p.next().Text
		}
		p.want(")")
	case "~", "!~":
		op += p.takeOne("~", "~*")
	}
	if quantifier := p.takeOne("ANY", "SOME", "ALL"); quantifier != "" {
		return p.quantified(left, op, quantifier == "ALL")
	}
	right := p.above(level)
	if level == levelLike && p.take("ESCAPE") {
		return p.apply(matches[op], []Expr{left, right, p.above(level)})
	}
	return p.operator(op, left, right)
}

func (p *parser) operator(op string, left, right Expr) Expr {
	_, isArray := common([]Expr{left, right}).Element()
	switch plain, negated := strings.CutPrefix(op, "!"); {
	case levels[op] == levelCompare:
		return p.compare(op, left, right)
	case op == "AND" || op == "OR":
		return p.template(Bool, "($1 "+op+" $2)", p.coerce(left, Bool), p.coerce(right, Bool))
	case matches[plain] != "" && negated:
		return p.template(Bool, "(NOT $1)", p.operator(plain, left, right))
	case matches[op] != "":
		return p.apply(matches[op], []Expr{left, right})
	case op == "||" && isArray:
		return p.apply("array_cat", []Expr{left, right})
	case op == "||":
		return p.template(Text, "($1 || $2)", p.cast(left, Text), p.cast(right, Text))
	case slices.Contains([]string{"+", "-", "*", "/", "%", "&", "|"}, op):
		kind := Int
		if left.Kind == Real || right.Kind == Real {
			kind = Real
		}
		return p.template(kind, "($1 "+op+" $2)", p.coerce(left, kind), p.coerce(right, kind))
	}
	panic(sqlstate.UnknownFunction.Errorf("the system catalog has no operator %q", op))
}

func (p *parser) compare(op string, left, right Expr) Expr {
	both, _ := p.unify([]Expr{left, right})
	return p.template(Bool, "($1 "+op+" $2)", both...)
}

// quantified reads the array or the subquery of ANY or ALL.
func (p *parser) quantified(left Expr, op string, all bool) Expr {
	var array Expr
	if p.want("("); p.seesQuery() {
		array = p.collect(p.subquery())
	} else {
		array = p.expr()
		p.want(")")
	}
	if array.Kind == Untyped && left.Kind != Untyped {
		array = p.coerce(array, left.Kind+"[]")
	}
	table := p.newAlias()
	array = p.array(array)
	test := p.operator(op, left, Expr{SQL: table + ".value", Kind: element(array)})
	// One element decides, or else a NULL makes the result NULL.
	decides, otherwise := "1", "0"
	if all {
		decides, otherwise = "0", "1"
	}
	return p.template(Bool, "(SELECT CASE WHEN max(r = "+decides+") THEN "+decides+" WHEN $2 IS NULL OR max(r IS NULL) THEN NULL ELSE "+otherwise+
		" END FROM (SELECT $1 AS r FROM json_each($2) AS "+table+"))", test, array)
}

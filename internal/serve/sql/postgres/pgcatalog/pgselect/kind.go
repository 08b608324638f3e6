package pgselect

import (
	"cmp"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// common returns the kind that several expressions share.
func common(es []Expr) Kind {
	kind := Untyped
	for _, e := range es {
		if e.Kind != Untyped && (kind == Untyped || kind == Void || kind == Int && e.Kind == Real) {
			kind = e.Kind
		}
	}
	return kind
}

// unify gives the untyped among es the kind of the others.
func (p *parser) unify(es []Expr) ([]Expr, Kind) {
	kind := cmp.Or(common(es), Text)
	for i := range es {
		es[i] = p.coerce(es[i], kind)
	}
	return es, kind
}

// coerce casts e if it is untyped.
func (p *parser) coerce(e Expr, to Kind) Expr {
	if e.Kind != Untyped {
		return e
	}
	return p.cast(e, to)
}

func (p *parser) cast(e Expr, to Kind) Expr {
	if e.Kind == to || e.Kind == Void || to == Untyped || strings.HasPrefix(string(to), string(Void)) {
		return e
	}
	if e.parameter > 0 {
		p.parameters[e.parameter-1] = to
	}
	if e.Kind != Untyped || to != Text || e.parameter > 0 {
		e.SQL = p.write("convert(%s, '%s', '%s')", e.SQL, e.Kind, to)
	}
	return Expr{SQL: e.SQL, Kind: to, Name: e.Name}
}

// kinds has the kinds of the types that pgvalue does not name.
var kinds = map[string]Kind{"regclass": Class, "regtype": Type, "regnamespace": Namespace, "regproc": Text, "int2vector": Vector, "oidvector": Vector}

// castAsWritten reads a type, and casts e to it.
func (p *parser) castAsWritten(e Expr) Expr {
	_, name := p.path()
	p.takeOne("VARYING", "PRECISION")
	kind := kinds[name]
	switch t, _ := pgvalue.Named(name); {
	case name == "regproc":
		e = p.template(Text, "replace($1, 'pg_catalog.', '')", e)
	case t == pgvalue.Int8:
		kind = Int
	case t == pgvalue.Float8, t == pgvalue.Numeric, name == "double":
		kind = Real
	case t == pgvalue.Bool:
		kind = Bool
	case t == pgvalue.Text:
		kind = Text
	case kind == Untyped && e.Kind != Void && !strings.EqualFold(e.SQL, "NULL"):
		panic(sqlstate.UnknownObject.Errorf("the system catalog cannot cast to %s", name))
	}
	if p.take("[", "]") {
		kind = cmp.Or(kind, Text) + "[]"
	}
	e = p.cast(e, kind)
	e.Name = cmp.Or(e.Name, name)
	return e
}

// array returns e, which must be an array.
func (p *parser) array(e Expr) Expr {
	e = p.coerce(e, Text+"[]")
	if _, ok := e.Kind.Element(); !ok && e.Kind != Void {
		panic(sqlstate.TypeMismatch.Errorf("%s is not an array", cmp.Or(e.Name, "a value")))
	}
	return e
}

func element(array Expr) Kind {
	kind, _ := array.Kind.Element()
	return kind
}

func lowerBound(array Expr) string {
	if array.Kind == Vector {
		return "0"
	}
	return "1"
}

// at returns an element of an array whose first element has the index lower.
func (p *parser) at(array, index Expr, lower string) Expr {
	return p.template(element(array), "($1 ->> nullif(max($2 - "+lower+", -1), -1))", array, index)
}

func (p *parser) arrayOf(es ...Expr) Expr {
	es, kind := p.unify(es)
	return Expr{SQL: p.write("json_array(%s)", join(es)), Kind: kind + "[]", Name: "array"}
}

// collect returns the first column of a subquery as an array.
func (p *parser) collect(r Relation) Expr {
	return Expr{SQL: p.write("(SELECT json_group_array(c1) FROM %s)", r.SQL), Kind: cmp.Or(r.Columns[0].Kind, Text) + "[]", Name: "array"}
}

// arrayFunction translates the functions that depend on the kind of their array, or that return a row for each element.
func (p *parser) arrayFunction(name string, args []Expr) (Expr, bool) {
	if len(args) == 0 {
		return Expr{}, false
	}
	switch lower := lowerBound(args[0]); name {
	case "array_lower":
		return p.template(Int, "iif(json_array_length($1), "+lower+", NULL)", p.array(args[0])), true
	case "array_upper":
		return p.template(Int, "(nullif(json_array_length($1), 0) - 1 + "+lower+")", p.array(args[0])), true
	case "array_position":
		return p.template(Int, "(SELECT min(key) + "+lower+" FROM json_each($1) WHERE value IS $2)", p.array(args[0]), p.coerce(args[len(args)-1], element(args[0]))), true
	case "generate_subscripts":
		return p.template(Int, "($1 - 1 + "+lower+")", p.each(p.array(args[0]))), true
	case "unnest":
		array := p.array(args[0])
		return p.at(array, p.each(array), "1"), true
	case "_pg_expandarray":
		array := p.array(args[0])
		n := p.each(array)
		return p.template(Text, "json_object('x', $1, 'n', $2)", p.at(array, n, "1"), n), true
	}
	return Expr{}, false
}

package pgrewrite

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// origin says where the value of an expression may come from. It tells apart values that have one
// type in SQLite, and different types in PostgreSQL.
type origin uint8

const (
	fromJSON     origin = 1 << iota // ->>, which gives text in PostgreSQL
	fromNumeric                     // a cast to numeric, or a parameter of that type
	fromFloat                       // double precision; a constant such as 0.5 is not
	fromArrow                       // ->, which gives JSON
	fromJSONType                    // a cast to JSON, a parameter of that type, or an array

	wholeJSON = fromArrow | fromJSONType
)

var originOfType = map[pgvalue.Type]origin{pgvalue.Numeric: fromNumeric, pgvalue.Float8: fromFloat}

// remember returns what compute gives for an expression, and calls it only once. An expression that
// refers to itself, or that is nested too deeply, gives the zero value.
func remember[T any](y *typer, known map[span]T, s span, compute func(span) T) T {
	v, ok := known[s]
	if !ok && s.from < s.to && y.depth < maxDepth {
		known[s] = v
		y.depth++
		v = compute(s)
		y.depth--
		known[s] = v
	}
	return v
}

func (y *typer) originOf(s span) origin { return remember(y, y.origins, s, y.findOrigin) }

func (y *typer) findOrigin(s span) (o origin) {
	function, args := y.call(s)
	parts := y.branches(s)
	mask := ^origin(0)
	switch t := y.of(s); {
	case y.extracts(s):
		return fromJSON
	case y.endsWithOperator(s, "->"):
		return fromArrow
	case y.declaresJSON(s):
		return fromJSONType
	case y.parameterAt(s) > 0:
		return originOfType[y.valueType(s)]
	case len(parts) > 0:
	case t != pgvalue.Numeric && t != pgvalue.Float8:
	case !y.isOperand(s), slices.Contains([]string{"sum", "avg", "abs", "round", "ceil", "ceiling", "floor", "trunc"}, function):
		parts = args
		if function == "" {
			parts = y.split(s, arithmetics...)
		}
		mask = fromNumeric | fromFloat
	case function == "cast", function == "extract", y.find(s, "::") >= 0:
		return originOfType[t]
	case y.name(s.from) != "" && t == pgvalue.Float8:
		return fromFloat
	}
	for _, part := range parts {
		o |= y.originOf(part)
	}
	return o & mask
}

// extracts reports whether the last operation of an expression is ->> or json_extract.
func (y *typer) extracts(s span) bool {
	if function, _ := y.call(s); function == "json_extract" {
		return true
	}
	return y.endsWithOperator(s, "->>")
}

// endsWithOperator reports whether this arrow is the last operation of an expression.
func (y *typer) endsWithOperator(s span, arrow string) bool {
	return y.is(y.chainBefore(s.to).from-1, arrow) && y.chainBefore(s.to, "->", "->>", "||") == s
}

// branches returns the expressions of which s passes one value on unchanged.
func (y *typer) branches(s span) []span {
	switch function, args := y.call(s); {
	case s.to-s.from > 2 && y.is(s.to-2, "COLLATE"):
		return []span{{s.from, s.to - 2}}
	case y.isGroup(s, "(") && y.beginsSelect(s.from+1):
		return slices.Concat(y.rowsOf(y.inside(s.from))...)
	case y.isGroup(s, "("):
		return y.split(y.inside(s.from), ",")
	case y.isGroup(s, "CASE"):
		return y.partsAfter(s.from, "THEN", "ELSE")
	case y.isColumn(s):
		return y.definitionsOf(s)
	case slices.Contains([]string{"coalesce", "ifnull", "min", "max"}, function):
		return args
	case slices.Contains([]string{"nullif", "lag", "lead", "first_value", "last_value"}, function):
		return args[:1]
	case function == "iif", function == "if":
		return args[1:]
	}
	return nil
}

// partsAfter returns the expressions that follow these keywords in the CASE at open.
func (t *tree) partsAfter(open int, keywords ...string) []span {
	parts := t.split(t.inside(open), "WHEN", "THEN", "ELSE")
	return slices.DeleteFunc(parts, func(part span) bool { return !t.is(part.from-1, keywords...) })
}

// rowsOf returns the expressions of the columns of each SELECT of a query.
func (y *typer) rowsOf(query span) (rows [][]span) {
	for _, part := range y.split(query, "UNION", "EXCEPT", "INTERSECT") {
		items := y.selected(part)
		for i := range items {
			items[i] = y.withoutAlias(items[i])
		}
		rows = append(rows, items)
	}
	return rows
}

// define records the expressions of the columns of a subquery. Each item ends with a column's name.
func (y *typer) define(items []span, query span) {
	for _, row := range y.rowsOf(query) {
		for i, expr := range row[:min(len(row), len(items))] {
			if name := y.name(items[i].to - 1); expr != items[i] && len(y.definitions[name]) < maxChain {
				y.definitions[name] = append(y.definitions[name], expr)
			}
		}
	}
}

// definitionsOf returns the expressions that the statement gives the name of this column.
func (y *typer) definitionsOf(column span) []span {
	name := y.name(column.to - 1)
	if _, ok := y.tables.typeOf(y.name(column.to-3), name); ok && y.is(column.to-2, ".") {
		return nil
	}
	list := y.definitions[name]
	if len(list) == 0 && len(y.columns[name]) == 0 {
		list = y.results[name]
	}
	contains := func(s span) bool { return s.from <= column.from && column.to <= s.to }
	return slices.DeleteFunc(slices.Clone(list), contains)
}

// valueType returns the type of an expression once its strings and parameters have their types.
func (y *typer) valueType(s span) pgvalue.Type { return remember(y, y.valueTypes, s, y.findValueType) }

func (y *typer) findValueType(s span) pgvalue.Type {
	if n := y.parameterAt(s); n > 0 && n <= len(y.declared) {
		return y.declared[n-1].Plain()
	}
	if t := y.of(s); t != pgvalue.Unknown || y.isColumn(s) && !all(y.columns[y.name(s.to-1)], pgvalue.Unknown) {
		return t
	}
	parts := y.branches(s)
	isJSON := func(part span) bool { return y.originOf(part)&fromJSON != 0 && y.valueType(part) == pgvalue.Unknown }
	if y.commonType(slices.DeleteFunc(slices.Clone(parts), isJSON)) == pgvalue.Text {
		return pgvalue.Text
	}
	t := y.commonType(parts)
	if slices.ContainsFunc(parts, func(part span) bool { return y.checkString(part, t) != nil }) {
		return pgvalue.Unknown
	}
	return t
}

// commonType returns a type for all these expressions, except for those that adapt to their place.
func (y *typer) commonType(exprs []span) pgvalue.Type {
	var types []pgvalue.Type
	for _, s := range exprs {
		if t := y.valueType(s); !y.adapts(s) || y.parameterAt(s) > 0 && t != pgvalue.Unknown {
			types = append(types, t)
		}
	}
	return common(types)
}

// checkString returns an error if s is a string that is no value of a type.
func (t *tree) checkString(s span, want pgvalue.Type) (err error) {
	if t.isValue(s) && isText(t.at(s.from)) {
		_, err = pgvalue.FromText(want, t.at(s.from).Ident())
	}
	return err
}

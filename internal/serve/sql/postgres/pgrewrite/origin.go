package pgrewrite

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// origin says where the value of an expression may come from. It tells apart values that have one
// type in SQLite, and different types in PostgreSQL.
type origin uint8

const (
	fromSum     origin = 1 << iota // a sum, which PostgreSQL widens
	fromNumeric                    // numeric, also a constant such as 0.5
	fromFloat                      // double precision
	fromJSON                       // ->, an array, or the type JSON

	fractional = fromNumeric | fromFloat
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
	switch t := y.of(s); {
	case y.endsWithOperator(s, "->"), y.declaresJSON(s):
		return fromJSON
	case y.parameterAt(s) > 0:
		return originOfType[y.valueType(s)]
	case len(parts) > 0:
	case y.isColumn(s):
		return originOfType[y.columnAt(s).Type]
	case !t.IsNumber(), t == pgvalue.Bool:
	case !y.isOperand(s):
		parts = y.split(s, arithmetics...)
	case function == "cast", function == "extract", y.find(s, "::") >= 0:
		return originOfType[t]
	case function == "sum", function == "avg", function == "abs", roundingFunctions[function]:
		return resultOrigin(function, len(args), y.originOf(args[0]))
	case t == pgvalue.Float8 && function == "":
		return fromNumeric
	case t == pgvalue.Float8:
		return fromFloat
	}
	for _, part := range parts {
		o |= y.originOf(part)
	}
	return o
}

// resultOrigin returns the origin of a function's result, given that of its first argument.
func resultOrigin(function string, args int, o origin) origin {
	switch {
	case o&fractional != 0, function == "abs":
		return o
	case function == "sum":
		return fromSum
	case function == "avg", args > 1, o&fromSum != 0:
		return fromNumeric
	}
	return fromFloat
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
	if _, ok := y.tables.column(y.name(column.to-3), name); ok && y.is(column.to-2, ".") {
		return nil
	}
	list := y.definitions[name]
	if len(list) == 0 && len(y.columns[name]) == 0 {
		list = y.results[name]
	}
	contains := func(s span) bool {
		if len(y.columns[name]) > 0 { // inside of the subquery, the name means the table's column
			s = y.groupOf(s.from)
		}
		return s.from <= column.from && column.to <= s.to
	}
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
	t := y.commonType(parts)
	if slices.ContainsFunc(parts, func(part span) bool { return y.checkString(part, t) != nil }) {
		return pgvalue.Unknown
	}
	return t
}

// ownType is valueType, but Unknown for a value that gets the type of its place.
func (y *typer) ownType(s span) pgvalue.Type { return y.commonType([]span{s}) }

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

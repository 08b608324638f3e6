package pgrewrite

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// maxWrappers is how many calls, CASEs and parentheses around a value pass the expected type on to it.
const maxWrappers = 8

// expected returns the type that its place expects of an operand, which is in so many wrappers.
func (y *typer) expected(s span, wrappers int) pgvalue.Type {
	before, after := s.from-1, s.to
	place, compared := y.places[s]
	switch cast := y.castOf(s); {
	case cast.Type != pgvalue.Unknown && wrappers > 0:
		return cmp.Or(y.storedAs(y.valueType(s)), cast.Type)
	case cast.Type != pgvalue.Unknown:
		return cast.Type
	case y.is(before, "||", "LIKE", "GLOB"), y.is(after, "||", "LIKE", "GLOB", "->", "->>"):
		return pgvalue.Text
	case y.is(before, "->", "->>"):
		return pgvalue.Unknown
	case y.is(before, binders...), y.is(after, binders...):
		return pgvalue.Numeric
	case y.is(before, "LIMIT", "OFFSET"):
		return pgvalue.Int8
	case compared:
		return place
	case y.isCondition(s):
		return pgvalue.Bool
	case y.is(after, "COLLATE") && wrappers < maxWrappers:
		return y.expected(span{s.from, min(after+2, len(y.ts))}, wrappers+1)
	case y.parent[s.from] < 0:
		if at := slices.Index(y.insertedItems, s); at >= 0 && at < len(y.inserted) {
			return y.storedAs(y.inserted[at].Type)
		}
	case y.is(before, "(", "[", ",") && y.is(after, ")", "]", ",", "AS"), y.is(before, "THEN", "ELSE") && y.is(after, "WHEN", "ELSE", "END"):
		return y.expectedIn(y.parent[s.from], s, wrappers)
	}
	return pgvalue.Unknown
}

// isCondition reports whether the place of s needs a boolean.
func (y *typer) isCondition(s span) bool {
	before := s.from - 1
	if _, compared := y.places[s]; compared || !y.endsCondition(s.to) {
		return false
	}
	return y.is(before, "WHERE", "ON", "HAVING", "WHEN", "AND", "OR", "NOT") && !y.is(s.to, "PRECEDING", "FOLLOWING") ||
		y.is(s.to, "AND", "OR") && y.is(before, "(", ",", "SELECT", "THEN", "ELSE") ||
		y.is(before, "(") && y.is(before-1, "iif", "if")
}

// expectedIn returns the type that the group which starts at open expects of one of its items.
func (y *typer) expectedIn(open int, item span, wrappers int) pgvalue.Type {
	whole, place := span{open, y.match[open] + 1}, y.commas[item.from]
	switch {
	case y.isInsertedRow(open) && place < len(y.inserted):
		return y.storedAs(y.inserted[place].Type)
	case wrappers == maxWrappers:
	case y.is(open-1, "coalesce", "ifnull", "nullif", "min", "max"), y.is(open-1, "iif", "if") && place > 0:
		whole.from--
		fallthrough
	case y.is(open, "CASE"):
		if y.valueType(whole) == pgvalue.Float8 && y.originOf(whole)&fromFloat != 0 {
			return pgvalue.Float8 // a whole number must not turn a division into an integer division
		}
		return cmp.Or(y.expected(whole, wrappers+1), y.storedAs(y.valueType(whole)))
	case y.isOperand(whole) && item == y.inside(open): // in parentheses
		return y.expected(whole, wrappers+1)
	}
	return pgvalue.Unknown
}

const maxColumns = 2000 // SQLite's limit

// isInsertedRow reports whether the token at open begins a row after the VALUES of an INSERT.
func (t *tree) isInsertedRow(open int) bool {
	return t.parent[open] < 0 && t.clause[open] < 0 && t.is(open, "(") && t.is(open-1, "VALUES", ",")
}

// insertedColumns returns the columns to which an INSERT gives values.
func (y *typer) insertedColumns() (columns []pgvalue.Column) {
	table := y.written
	if !y.is(table-1, "INTO") && !y.is(table-3, "INTO") {
		return nil
	}
	list := table + 1
	if y.is(list, "AS") {
		list += 2
	}
	if !y.is(list, "(") {
		return y.tables[y.name(table)]
	}
	items := y.split(y.inside(list), ",")
	for _, item := range items[:min(len(items), maxColumns)] {
		c, _ := y.tables.column(y.name(table), y.name(item.from))
		columns = append(columns, c)
	}
	return columns
}

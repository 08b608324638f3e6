package dialect

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
)

// maxWrappers is how many calls and CASEs around a value pass the expected type on to it.
const maxWrappers = 4

// expected returns the type that its place expects of an operand, which is in so many wrappers.
func (y *typer) expected(s span, wrappers int) pgvalue.Type {
	before, after := s.from-1, s.to
	switch {
	case y.casts(after):
		t, _, _ := y.castType(after)
		return t
	case y.is(before, "||", "LIKE", "GLOB"), y.is(after, "||", "LIKE", "GLOB", "->", "->>"):
		return pgvalue.Text
	case y.is(before, "->", "->>"):
		return pgvalue.Unknown
	case y.is(before, binders...), y.is(after, binders...):
		return pgvalue.Numeric
	case y.is(before, "LIMIT", "OFFSET"):
		return pgvalue.Int8
	case y.is(before, comparisons...), y.is(before, "IS", "BETWEEN"):
		return y.ofSideBefore(before)
	case y.is(before, "NOT") && y.is(before-1, "IS"):
		return y.ofSideBefore(before - 1)
	case y.is(after, comparisons...) && !y.quantifies(after+1):
		return y.of(y.sideAfter(after))
	case y.is(before, "AND"):
		if low := y.sideBefore(before); y.is(low.from-1, "BETWEEN") {
			return y.ofSideBefore(low.from - 1)
		}
	case y.parent[s.from] < 0:
		if at := slices.Index(y.insertedItems, s); at >= 0 && at < len(y.inserted) {
			return y.inserted[at]
		}
	case y.is(before, "(", "[", ",") && y.is(after, ")", "]", ",", "AS"), y.is(before, "THEN", "ELSE") && y.is(after, "WHEN", "ELSE", "END"):
		return y.expectedIn(y.parent[s.from], s, wrappers)
	}
	return pgvalue.Unknown
}

// ofSideBefore returns the type of what is compared by the operator at i.
func (y *typer) ofSideBefore(i int) pgvalue.Type {
	if y.is(i-1, "NOT") {
		i--
	}
	return y.of(y.sideBefore(i))
}

// expectedIn returns the type that the group which starts at open expects of one of its items.
func (y *typer) expectedIn(open int, item span, wrappers int) pgvalue.Type {
	whole, place := span{open, y.match[open] + 1}, y.commas[item.from]
	switch {
	case y.is(open-1, "IN") && !y.beginsSelect(open+1):
		return y.ofSideBefore(open - 1)
	case y.quantifies(open-1) && !y.beginsSelect(open+1):
		return y.ofSideBefore(open - 2).Array()
	case y.is(open-1, "ARRAY") && y.quantifies(open-3):
		return y.ofSideBefore(open - 4)
	case y.is(open-1, "CAST") && y.is(item.to, "AS") && y.at(item.from).Kind == sqltext.Parameter:
		return pgvalue.OfDeclared(y.at(item.to + 1).Text)
	case y.parent[open] < 0 && y.is(open-1, "VALUES", ",") && place < len(y.inserted):
		return y.inserted[place]
	case wrappers == maxWrappers:
	case y.is(open-1, "coalesce", "ifnull", "nullif", "min", "max"), y.is(open-1, "iif", "if") && place > 0:
		whole.from--
		fallthrough
	case y.is(open, "CASE"):
		return cmp.Or(y.expected(whole, wrappers+1), y.of(whole))
	}
	return pgvalue.Unknown
}

const maxColumns = 2000 // SQLite's limit

// insertedTypes returns the types of the columns to which an INSERT gives values.
func (y *typer) insertedTypes() (types []pgvalue.Type) {
	table := y.target()
	if !y.is(table-1, "INTO") && !y.is(table-3, "INTO") {
		return nil
	}
	columns, list := y.tables[y.name(table)], table+1
	if y.is(list, "AS") {
		list += 2
	}
	if !y.is(list, "(") {
		for _, c := range columns {
			types = append(types, c.Type)
		}
		return types
	}
	for _, item := range y.split(y.inside(list), ",") {
		if len(types) == maxColumns {
			break
		}
		types = append(types, y.ofName(y.name(table), y.name(item.from)))
	}
	return types
}

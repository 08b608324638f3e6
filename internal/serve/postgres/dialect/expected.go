package dialect

import (
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgvalue"
)

// expected returns the type that its place expects of the parameter or string at i.
func (y *typer) expected(i int) pgvalue.Type {
	switch {
	case y.is(i+1, "::"):
		t, _, _ := y.castType(i + 1)
		return t
	case y.is(i-1, "||", "LIKE", "GLOB"), y.is(i+1, "||", "LIKE", "GLOB", "->", "->>"):
		return pgvalue.Text
	case y.is(i-1, "->", "->>"):
		return pgvalue.Unknown
	case y.is(i-1, binders...), y.is(i+1, binders...):
		return pgvalue.Numeric
	case y.is(i-1, "LIMIT", "OFFSET"):
		return pgvalue.Int8
	case y.is(i-1, comparisons...), y.is(i-1, "IS", "BETWEEN"):
		return y.ofSideBefore(i - 1)
	case y.is(i-1, "NOT") && y.is(i-2, "IS"):
		return y.ofSideBefore(i - 2)
	case y.is(i+1, comparisons...) && !y.quantifies(i+2):
		return y.of(y.sideAfter(i + 1))
	case y.is(i-1, "AND"):
		if low := y.sideBefore(i - 1); y.is(low.from-1, "BETWEEN") {
			return y.ofSideBefore(low.from - 1)
		}
	case y.is(i-1, "(", "[", ",") && y.is(i+1, ")", "]", ",", "AS") && y.parent[i] >= 0:
		return y.expectedIn(y.parent[i], i)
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

// expectedIn returns the type that the list which starts at open expects of its item at i.
func (y *typer) expectedIn(open, i int) pgvalue.Type {
	switch {
	case y.is(open-1, "IN") && !y.beginsSelect(open+1):
		return y.ofSideBefore(open - 1)
	case y.quantifies(open-1) && !y.beginsSelect(open+1):
		return y.ofSideBefore(open - 2).Array()
	case y.is(open-1, "ARRAY") && y.quantifies(open-3):
		return y.ofSideBefore(open - 4)
	case y.is(open-1, "CAST") && y.at(i).Kind == sqltext.Parameter:
		return y.ofCall("cast", y.inside(open))
	case y.parent[open] < 0 && y.is(open-1, "VALUES", ",") && y.commas[i] < len(y.inserted):
		return y.inserted[y.commas[i]]
	}
	return pgvalue.Unknown
}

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
		types = append(types, y.ofName(y.name(table), y.name(item.from)))
	}
	return types
}

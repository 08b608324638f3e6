package pgrewrite

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// comparison compares one expression with others: by an operator, IN, BETWEEN, CASE or nullif. An
// assignment counts too, because it gives a value the type of its column.
type comparison struct {
	left    span // empty if it is not understood
	rights  []span
	ordered bool // it tests for less or greater
	negated bool
	assigns bool // it is an assignment after SET
	array   bool // the right side is the array of ANY or ALL
}

func (c comparison) operands() []span { return append([]span{c.left}, c.rights...) }

// findComparisons fills y.compared and y.places.
func (y *typer) findComparisons() {
	for i := range y.ts {
		c := y.comparisonAt(i)
		c.rights = slices.DeleteFunc(c.rights, func(s span) bool { return s.from >= s.to })
		if len(c.rights) > 0 {
			y.compared = append(y.compared, y.byColumn(c)...)
		}
	}
	for _, c := range y.compared {
		left := y.valueType(c.left)
		if c.assigns {
			left = y.storedAs(left)
		}
		if c.array {
			y.places[c.rights[0]] = left.Array()
			continue
		}
		right := y.commonType(c.rights)
		if right == pgvalue.Unknown && y.adapts(c.left) {
			right = common(y.ofAll(c.rights))
		}
		y.places[c.left] = right
		for _, s := range c.rights {
			y.places[s] = left
			if y.adapts(c.left) && !y.adapts(s) {
				y.places[s] = y.ownType(c.left)
			}
		}
	}
}

// storedAs returns the type of a value that is stored in a column of type t. A column of times may
// have any format, so at a node its values stay as the client wrote them.
func (y *typer) storedAs(t pgvalue.Type) pgvalue.Type {
	if t.IsTime() && !y.merged {
		return pgvalue.Unknown
	}
	return t
}

// comparisonAt returns the comparison whose operator is at i; one without operands if there is none.
func (y *typer) comparisonAt(i int) (c comparison) {
	switch {
	case y.is(i, comparisons...):
		c = comparison{left: y.sideBefore(i), rights: []span{y.sideAfter(i)}, ordered: y.is(i, "<", "<=", ">", ">="), negated: y.is(i, "<>", "!=")}
		c.assigns = y.is(y.clause[i], "SET") && y.is(c.left.from-1, "SET", ",")
		switch {
		case !y.quantifies(i + 1):
		case y.is(i+3, "ARRAY") && y.is(i+4, "["):
			c.rights = y.listAt(i + 4)
		default:
			c.rights = y.listAt(i + 2)
			c.array = !y.beginsSelect(i + 3)
		}
	case y.is(i, "IS"):
		c = comparison{left: y.sideBefore(i), negated: y.is(i+1, "NOT")}
		if c.negated {
			i++
		}
		if y.is(i+1, "DISTINCT") {
			c.negated = !c.negated
			i += 2
		}
		if !y.is(i+1, "NULL") {
			c.rights = []span{y.sideAfter(i)}
		}
	case y.is(i, "IN") && y.is(i+1, "("), y.is(i, "BETWEEN"):
		c = comparison{left: y.sideBefore(i), ordered: y.is(i, "BETWEEN"), negated: y.is(i-1, "NOT")}
		if c.negated {
			c.left = y.sideBefore(i - 1)
		}
		if low := y.sideAfter(i); !c.ordered {
			c.rights = y.listAt(i + 1)
		} else if and := y.find(span{low.to, min(low.to+maxChain, len(y.ts))}, "AND"); and >= 0 {
			c.rights = []span{low, y.sideAfter(and)}
		}
	case y.is(i, "CASE") && !y.is(i+1, "WHEN"):
		c = comparison{left: y.split(y.inside(i), "WHEN")[0], rights: y.partsAfter(i, "WHEN")}
	case y.is(i, "nullif") && y.is(i+1, "("):
		if args := y.split(y.inside(i+1), ","); !y.isValue(args[0]) {
			c = comparison{left: args[0], rights: args[1:]}
		}
	}
	return c
}

// listAt returns the items of the list that starts at open. A subquery is one item.
func (t *tree) listAt(open int) []span {
	if t.beginsSelect(open + 1) {
		return []span{{open, t.match[open] + 1}}
	}
	return t.split(t.inside(open), ",")
}

// byColumn splits a comparison of rows, such as (a, b) > ($1, $2). It keeps any other as it is.
func (y *typer) byColumn(c comparison) []comparison {
	if !y.isGroup(c.left, "(") || len(y.listAt(c.left.from)) == 1 {
		return []comparison{c}
	}
	var columns []comparison
	for _, left := range y.listAt(c.left.from) {
		columns = append(columns, comparison{left: left, ordered: c.ordered, negated: c.negated, assigns: c.assigns})
	}
	for _, row := range c.rights {
		for i, item := range y.branches(row) {
			column := &columns[i%len(columns)]
			column.rights = append(column.rights, item)
		}
	}
	return slices.DeleteFunc(columns, func(c comparison) bool { return len(c.rights) == 0 })
}

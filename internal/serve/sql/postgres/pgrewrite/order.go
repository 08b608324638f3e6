package pgrewrite

import (
	"slices"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// keysAfter returns the terms of the ORDER BY, GROUP BY or PARTITION BY whose BY is at i.
func (t *tree) keysAfter(i int) []span {
	end := i + 1
	for ; end < len(t.ts) && t.match[end] >= end && !t.is(end, "LIMIT", "ORDER", "HAVING"); end = t.match[end] + 1 {
		afterOperand := t.operandStart(end-1) < end // else the word is a column's name
		if afterOperand && t.is(end, "OFFSET", "ROWS", "RANGE", "GROUPS", "WINDOW", "ON", "RETURNING", "UNION", "EXCEPT", "INTERSECT") {
			break
		}
	}
	return t.split(span{i + 1, end}, ",")
}

// order translates the terms after the BY at i. In PostgreSQL, NULL is greater than every value.
func (x *translation) order(i int) error {
	query := x.groupOf(i)
	columns := x.selected(query)
	compound := x.is(i-1, "ORDER") && x.find(query, "UNION", "EXCEPT", "INTERSECT") >= 0
	for _, term := range x.keysAfter(i) {
		key := term
		nulls := " NULLS LAST"
		if x.is(key.to-2, "NULLS") {
			key.to -= 2
		}
		explicit := key != term
		if x.is(key.to-1, "DESC") {
			nulls = " NULLS FIRST"
		}
		if x.is(key.to-1, "ASC", "DESC") {
			key.to--
		}
		value := key
		if n, _ := strconv.Atoi(x.at(key.from).Text); key.to == key.from+1 && n > 0 && n <= len(columns) {
			value = x.withoutAlias(columns[n-1])
		}
		if err := x.sortKey(key, value, compound); err != nil {
			return err
		}
		if x.is(i-1, "ORDER") && !explicit && !x.neverNull(value) {
			x.wrap(term, "@"+nulls)
		}
	}
	return nil
}

// sortKey makes a key sort and group by its value, and not by its spelling. The key is that value,
// or its place among the columns.
func (x *translation) sortKey(key, value span, compound bool) error {
	uncast := span{value.from, value.to - 2}
	switch t := x.valueType(value); {
	case x.originOf(value)&fromJSON != 0:
		return errJSONAsText
	case t.IsTime() && t != pgvalue.Date && compound:
		return sqlstate.NotSupported.Errorf("a UNION cannot be ordered by a time").WithHint("Write SELECT * FROM (… UNION …) AS u ORDER BY ….")
	case t.IsTime() && t != pgvalue.Date && key != value:
		x.wrapWith(key, func(string) string { return fill(toTimestamp("@"), x.render(value)) })
	case t.IsTime() && t != pgvalue.Date:
		x.wrap(key, toTimestamp("@"))
	case x.is(x.clause[key.from]-1, "ORDER") && x.lastCast(value) == pgvalue.Text && x.columnAt(uncast).Type.IsTime() && !compound:
		x.wrapWith(key, func(string) string { return x.renderName(uncast) }) // so that an index serves
	}
	return nil
}

// neverNull reports whether s is a column that has no NULL. SQLite follows an index of several
// columns only for its own order of NULLs.
func (y *typer) neverNull(s span) bool {
	return y.columnAt(s).NotNull && !y.addsNulls
}

// mayAddNulls reports whether the statement has an outer join, a UNION or VALUES.
func (t *tree) mayAddNulls() bool {
	return slices.ContainsFunc(t.ts, func(token Token) bool {
		return slices.ContainsFunc([]string{"LEFT", "RIGHT", "FULL", "UNION", "VALUES"}, token.Is)
	})
}

package pgrewrite

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// columnName is what clients call a column that has no alias.
type columnName struct {
	sqlite   string // its expression, without the conversions
	postgres string // empty if PostgreSQL would call it ?column?
}

// columnNames returns the names of the computed columns, by their SQL, which is SQLite's name for them.
func (x *translation) columnNames() map[string]columnName {
	whole := span{0, len(x.ts)}
	items := x.selected(whole)
	if at := x.find(whole, "RETURNING"); at >= 0 {
		items = x.split(span{at + 1, whole.to}, ",")
	}
	if slices.ContainsFunc(items, func(s span) bool { return x.is(s.to-1, "*") }) {
		for i := 0; i < len(x.ts) && len(items) < maxColumns; i++ {
			if x.is(i, "(") && x.is(i-1, "FROM", "JOIN", "AS") {
				items = append(items, x.selected(x.inside(i))...)
			}
		}
	}
	names := map[string]columnName{}
	for _, item := range items {
		if item.to-item.from > 1 && !x.isColumn(item) && x.withoutAlias(item) == item {
			names[strings.TrimSpace(x.render(item))] = columnName{strings.TrimSpace(x.renderName(item)), x.postgresName(item)}
		}
	}
	return names
}

// postgresName returns the name of the function or column that an expression is, apart from its casts.
func (t *tree) postgresName(s span) string {
	if !t.isOperand(s) {
		return ""
	}
	s = t.split(s, "::")[0]
	function, args := t.call(s)
	switch {
	case t.isColumn(s):
		return t.name(s.to - 1)
	case t.is(s.from, "EXISTS"):
		return "exists"
	case function == "cast":
		return t.postgresName(t.split(args[0], "AS")[0])
	}
	return function
}

// Columns returns the name and the expected type of each column of the result, given SQLite's names.
func (s *Statement) Columns(names []string) []pgvalue.Column {
	columns := make([]pgvalue.Column, len(names))
	taken := map[string]bool{"": true} // drivers that return rows as maps would lose a column of the same name
	for _, name := range names {
		taken[name] = true
	}
	for i, t := range s.types.ofResult(names) {
		columns[i] = pgvalue.Column{Name: names[i], Type: s.types.storedAs(t)}
		switch name, ok := s.names[names[i]]; {
		case s.types.merged && !taken[name.postgres]:
			columns[i].Name = name.postgres
			taken[name.postgres] = true
		case ok:
			columns[i].Name = name.sqlite
		}
	}
	return columns
}

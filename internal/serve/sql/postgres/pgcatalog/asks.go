package pgcatalog

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgcatalog/pgselect"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
)

// Asks reports whether a statement is a question for the catalog. That is a SELECT that reads one
// of the catalog's tables, or reads no table and calls one of its functions. The names of columns,
// aliases and strings do not count. As in PostgreSQL, a user's table pg_class is public.pg_class.
func Asks(sql string) bool {
	ts, _ := pgrewrite.Lex(sql)
	for len(ts) > 0 && ts[0].Is("(") {
		ts = ts[1:]
	}
	if verb := sqltext.Verb(ts); verb != "SELECT" && verb != "VALUES" {
		return false
	}
	var reads, calls bool
	hasFrom := slices.ContainsFunc(ts, func(t pgrewrite.Token) bool { return t.Is("FROM") }) // then "user" may be a column
	with := map[string]bool{}
	open := []string{""} // the current clause, for each open parenthesis
	begins := ""         // the clause of which the token begins an item
	ts = append(ts, pgrewrite.Token{Kind: sqltext.Other})
	for i, t := range ts[:len(ts)-1] {
		name, before, after := schema.Lower(t.Ident()), ts[max(i-1, 0)], ts[i+1]
		item, clause := begins, &open[len(open)-1]
		begins = ""
		switch {
		case t.Is("("):
			open, begins = append(open, item), item
		case t.Is(")"):
			open = open[:max(len(open)-1, 1)]
		case t.Is(","), t.Is("JOIN"), t.Is("RECURSIVE"):
			begins = *clause
		case slices.ContainsFunc(clauses, t.Is) && !before.Is("DISTINCT"):
			*clause = strings.ToUpper(t.Text)
			begins = *clause
		case t.Kind != sqltext.Word && t.Kind != sqltext.Name:
		case item == "WITH":
			with[name] = true
		case item == "FROM" && after.Is(".") && (name == "pg_catalog" || name == "information_schema"):
			return true
		case item == "FROM" && !after.Is("("):
			if _, ok := find("", name); ok && !with[name] && !after.Is(".") {
				return true
			}
			reads = true
		case before.Is("::"):
			calls = calls || strings.HasPrefix(name, "reg")
		case after.Is("(") && isOwnFunction(name), after.Is(".") && name == "pg_catalog":
			calls = true
		case t.Kind == sqltext.Word && pgselect.IsBare(name) && !hasFrom:
			calls = calls || before.Is("SELECT") || before.Kind == sqltext.Other && !before.Is(")")
		}
	}
	return calls && !reads
}

var clauses = []string{"WITH", "SELECT", "VALUES", "FROM", "WHERE", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT"}

// isOwnFunction reports whether a function belongs to PostgreSQL's catalog. SQLite has none of these.
func isOwnFunction(name string) bool {
	prefixes := []string{"pg_", "current_", "has_", "to_reg", "quote_ident", "format_type", "obj_description", "col_description", "set_config"}
	return name == "version" || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

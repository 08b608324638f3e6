package pgcatalog

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/dialect"
	"github.com/firebreak-dev/firebreak/internal/serve/postgres/pgcatalog/pgselect"
)

// Asks reports whether a statement is a question for the catalog. That is a SELECT that reads one
// of the catalog's tables, or reads no table and calls one of its functions. The names of columns,
// aliases and strings do not count. As in PostgreSQL, a user's table pg_class is public.pg_class.
func Asks(sql string) bool {
	ts, err := dialect.Lex(sql)
	if first := slices.IndexFunc(ts, func(t dialect.Token) bool { return !t.Is("(") }); err != nil || first < 0 {
		return false
	} else if verb := sqltext.Verb(ts[first:]); verb != "SELECT" && verb != "VALUES" {
		return false
	}
	at := func(i int) dialect.Token {
		if i < 0 || i >= len(ts) {
			return dialect.Token{Kind: sqltext.Other}
		}
		return ts[i]
	}
	var reads, calls bool
	hasFrom := slices.ContainsFunc(ts, func(t dialect.Token) bool { return t.Is("FROM") }) // then "user" may be a column
	own := map[string]bool{} // the tables of WITH
	inFrom := []bool{false}  // for each open parenthesis
	table := false           // the token begins an item of FROM
	for i, t := range ts {
		name, before, after, top := schema.Lower(t.Ident()), at(i-1), at(i+1), len(inFrom)-1
		switch {
		case t.Is("("):
			inFrom = append(inFrom, table)
			continue
		case t.Is(")"):
			inFrom = inFrom[:max(top, 1)]
		case t.Is("FROM") && !before.Is("DISTINCT"):
			inFrom[top] = true
		case slices.ContainsFunc(endsFrom, t.Is):
			inFrom[top] = false
		case t.Kind != sqltext.Word && t.Kind != sqltext.Name:
		case table && after.Is(".") && (name == "pg_catalog" || name == "information_schema"):
			return true
		case after.Is("(") && isOwnFunction(name), name == "pg_catalog" && after.Is(".") && !before.Is("::"):
			calls = true
		case table:
			if _, ok := find("", name); ok && !own[name] && !after.Is(".") {
				return true
			}
			reads = reads || !after.Is("(")
		case after.Is("AS") && at(i+2).Is("("), after.Is("(") && (before.Is("WITH") || before.Is("RECURSIVE")):
			own[name] = true
		case t.Kind == sqltext.Word && pgselect.IsBare(name):
			calls = calls || !hasFrom && (before.Is("SELECT") || before.Kind == sqltext.Other && !before.Is(")"))
		case before.Is("::") && strings.HasPrefix(name, "reg"):
			calls = true
		}
		table = inFrom[len(inFrom)-1] && (t.Is("FROM") && !before.Is("DISTINCT") || t.Is("JOIN") || t.Is(","))
	}
	return calls && !reads
}

var endsFrom = []string{"SELECT", "VALUES", "WITH", "WHERE", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT"}

// isOwnFunction reports whether a function belongs to PostgreSQL's catalog. SQLite has none of these.
func isOwnFunction(name string) bool {
	prefixes := []string{"pg_", "current_", "has_", "to_reg", "quote_ident", "format_type", "obj_description", "col_description", "set_config"}
	return name == "version" || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

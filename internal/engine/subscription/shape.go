package subscription

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// shape has the properties of a SELECT that determine the identity of its rows. It is read
// from tokens, without a grammar. For SQL that it does not understand, the whole row is the
// identity.
type shape struct {
	sql       string
	compound  bool     // UNION or another set operation, or no SELECT at the top level
	distinct  bool     // SELECT DISTINCT
	aggregate bool     // aggregates without GROUP BY: the result is one row
	windows   bool     // window functions
	limited   bool     // LIMIT
	nested    bool     // several SELECTs, a WITH, or IN with a table name
	grouped   bool     // GROUP BY
	group     []string // the terms of GROUP BY
	from      []source
	opaque    bool   // FROM has a subquery
	rightJoin bool   // RIGHT JOIN or FULL JOIN
	fromAt    int    // byte offset of FROM
	sourcesAt int    // byte offset of sources
	sources   string // SQL between FROM and WHERE
	where     []sqltext.Token
	condition string // SQL of the WHERE condition; empty if there is none
}

// isPlainJoin reports whether the query only joins, filters and projects rows.
func (s shape) isPlainJoin() bool {
	return !(s.compound || s.distinct || s.aggregate || s.grouped || s.windows || s.limited || s.nested || s.opaque || s.rightJoin)
}

// parseShape reads one SELECT.
func parseShape(sql string) shape {
	s := shape{sql: sql}
	var tokens []sqltext.Token
	selects := 0
	for _, t := range sqltext.Lex(sql) {
		if t.Kind == sqltext.Comment {
			continue
		}
		if t.Is("SELECT") {
			selects++
		}
		tokens = append(tokens, t)
	}
	top := topLevel(tokens)
	first := slices.IndexFunc(top, func(p topToken) bool { return p.Is("SELECT") })
	if first < 0 {
		s.compound = true
		return s
	}
	s.nested = selects > 1 || top[0].Is("WITH") || inTable(tokens)
	ctes := top[:first]
	s.clauses(tokens, top[first:])
	for _, src := range s.from {
		if slices.ContainsFunc(ctes, func(p topToken) bool { return strings.EqualFold(bare(p.Token), src.name) }) {
			s.opaque = true
		}
	}
	return s
}

// topToken is a token outside of all parentheses, with its index.
type topToken struct {
	sqltext.Token
	i int
}

func topLevel(tokens []sqltext.Token) []topToken {
	var out []topToken
	depth := 0
	for i, t := range tokens {
		switch {
		case t.Is("("):
			if depth == 0 {
				out = append(out, topToken{t, i})
			}
			depth++
		case t.Is(")"):
			depth--
		case depth == 0:
			out = append(out, topToken{t, i})
		}
	}
	return out
}

// clauses splits a SELECT at its keywords.
func (s *shape) clauses(tokens []sqltext.Token, top []topToken) {
	at := map[string]int{} // keyword → index in top
	for i, p := range top {
		next := func(w string) bool { return i+1 < len(top) && top[i+1].Is(w) }
		switch {
		case p.Is("UNION"), p.Is("EXCEPT"), p.Is("INTERSECT"):
			s.compound = true
			return
		case p.Is("FROM") && !top[i-1].Is("DISTINCT"), p.Is("WHERE"), p.Is("HAVING"), p.Is("LIMIT"),
			p.Is("GROUP") && next("BY"), p.Is("ORDER") && next("BY"), p.Is("WINDOW") && at["FROM"] > 0:
			if w := strings.ToUpper(p.Text); at[w] == 0 {
				at[w] = i
			}
		}
	}
	s.distinct = len(top) > 1 && top[1].Is("DISTINCT")
	s.limited = at["LIMIT"] > 0
	s.grouped = at["GROUP"] > 0
	end := func(i int) int { // end of the clause that begins at i
		e := len(top)
		for _, o := range at {
			if o > i {
				e = min(e, o)
			}
		}
		return e
	}
	tokenAt := func(i int) int {
		if i < len(top) {
			return top[i].i
		}
		return len(tokens)
	}
	results := tokens[top[0].i+1 : tokenAt(end(0))]
	s.windows = contains(results, "OVER") || at["WINDOW"] > 0
	s.aggregate = !s.grouped && (at["HAVING"] > 0 || aggregates(results))
	if from := at["FROM"]; from > 0 {
		s.fromAt = top[from].Pos
		sources := tokens[top[from].i+1 : tokenAt(end(from))]
		s.sources = text(s.sql, sources)
		if len(sources) > 0 {
			s.sourcesAt = sources[0].Pos
		}
		s.parseFrom(sources)
	}
	if where := at["WHERE"]; where > 0 {
		s.where = tokens[top[where].i+1 : tokenAt(end(where))]
		s.condition = text(s.sql, s.where)
	}
	if group := at["GROUP"]; group > 0 {
		for _, term := range sqltext.Split(tokens[top[group].i+2:tokenAt(end(group))], ",") {
			s.group = append(s.group, text(s.sql, term))
		}
	}
}

// text returns the SQL from the first to the last token of ts.
func text(sql string, ts []sqltext.Token) string {
	if len(ts) == 0 {
		return ""
	}
	return sql[ts[0].Pos:ts[len(ts)-1].End]
}

func contains(ts []sqltext.Token, word string) bool {
	return slices.ContainsFunc(ts, func(t sqltext.Token) bool { return t.Is(word) })
}

// bare returns the name in an identifier, without quotes and in lower case.
func bare(t sqltext.Token) string { return schema.Lower(t.Ident()) }

var aggregateNames = []string{
	"avg", "count", "sum", "total", "group_concat", "string_agg", "json_group_array", "json_group_object",
	"jsonb_group_array", "jsonb_group_object", "median", "percentile", "percentile_cont", "percentile_disc",
}

// inTable reports whether the tokens have IN followed by a table name.
func inTable(ts []sqltext.Token) bool {
	for i := 0; i+1 < len(ts); i++ {
		if ts[i].Is("IN") && !ts[i+1].Is("(") {
			return true
		}
	}
	return false
}

// aggregates reports whether the result columns have an aggregate outside of subqueries
// that is not a window function. SQLite allows aggregates nowhere else.
func aggregates(ts []sqltext.Token) bool {
	for i := 0; i+1 < len(ts); i++ {
		if ts[i].Is("(") && (ts[i+1].Is("SELECT") || ts[i+1].Is("WITH")) {
			i = sqltext.Closing(ts, i)
			continue
		}
		if !ts[i+1].Is("(") {
			continue
		}
		end := sqltext.Closing(ts, i+1)
		name := bare(ts[i])
		one := name == "min" || name == "max"
		if one && len(sqltext.Split(ts[i+2:end], ",")) > 1 {
			continue
		}
		if one || slices.Contains(aggregateNames, name) {
			if j := end + 1; j+1 < len(ts) && ts[j].Is("FILTER") {
				end = sqltext.Closing(ts, j+1)
			}
			if end+1 >= len(ts) || !ts[end+1].Is("OVER") {
				return true
			}
		}
	}
	return false
}

package subscription

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// source is a table, view or table-valued function in FROM, with the join that adds it.
type source struct {
	name     string // in lower case
	alias    string // as SQL
	function bool
	pos, end int // byte offsets of a table or view with its alias

	left    bool            // LEFT JOIN
	natural bool            // NATURAL JOIN
	on      []sqltext.Token // the condition after ON
	using   []string        // the columns after USING, in lower case
}

var (
	joinKinds = []string{"NATURAL", "LEFT", "RIGHT", "FULL", "INNER", "CROSS", "OUTER"}
	joinWords = append([]string{"ON", "USING", "JOIN", "INDEXED", "NOT"}, joinKinds...)
)

// parseFrom reads the sources in FROM. Commas and JOIN separate them.
func (s *shape) parseFrom(ts []sqltext.Token) {
	for _, list := range sqltext.Split(ts, ",") {
		var kind []sqltext.Token // the words before the previous JOIN
		parts := sqltext.Split(list, "JOIN")
		for i, part := range parts {
			end := len(part)
			if i < len(parts)-1 {
				end = kindStart(part)
			}
			s.addSource(part[:end], kind)
			kind = part[end:]
		}
	}
}

// kindStart returns the index at which words such as LEFT OUTER begin, at the end of ts.
func kindStart(ts []sqltext.Token) int {
	i := len(ts)
	for i > 1 && slices.ContainsFunc(joinKinds, ts[i-1].Is) && !ts[i-2].Is(".") && !ts[i-2].Is("AS") {
		i--
	}
	return i
}

// addSource reads one source with its alias and its join condition.
func (s *shape) addSource(ts, kind []sqltext.Token) {
	all := ts
	if len(ts) > 2 && ts[1].Is(".") {
		ts = ts[2:] // the name of the database
	}
	if len(ts) == 0 || ts[0].Kind != sqltext.Word && ts[0].Kind != sqltext.Name && ts[0].Kind != sqltext.String {
		s.opaque = true // a subquery, or a join in parentheses
		return
	}
	src := source{name: bare(ts[0]), alias: ts[0].Text, left: contains(kind, "LEFT"), natural: contains(kind, "NATURAL")}
	s.rightJoin = s.rightJoin || contains(kind, "RIGHT") || contains(kind, "FULL")
	rest := ts[1:]
	if len(rest) > 0 && rest[0].Is("(") {
		src.function = true
		rest = rest[sqltext.Closing(rest, 0)+1:]
	}
	if len(rest) > 0 && rest[0].Is("AS") {
		rest = rest[1:]
	}
	if len(rest) > 0 && isAlias(rest[0]) {
		src.alias = rest[0].Text
		rest = rest[1:]
	}
	src.pos = all[0].Pos
	src.end = all[len(all)-len(rest)-1].End
	src.readCondition(rest)
	s.from = append(s.from, src)
}

// readCondition reads ON or USING from the tokens that follow the name of a source.
func (src *source) readCondition(ts []sqltext.Token) {
	for i, t := range ts {
		switch {
		case t.Is("ON"):
			src.on = ts[i+1:]
			return
		case t.Is("USING"):
			names, _ := sqltext.Inside(ts, i+1)
			for _, name := range names {
				if !name.Is(",") {
					src.using = append(src.using, bare(name))
				}
			}
			return
		}
	}
}

func isAlias(t sqltext.Token) bool {
	if t.Kind == sqltext.Name || t.Kind == sqltext.String {
		return true
	}
	return t.Kind == sqltext.Word && !slices.ContainsFunc(joinWords, t.Is)
}

// conjuncts splits a condition into parts that must all be true. It omits what it cannot split safely.
func conjuncts(ts []sqltext.Token) [][]sqltext.Token {
	if len(ts) > 2 && ts[0].Is("(") && sqltext.Closing(ts, 0) == len(ts)-1 {
		return conjuncts(ts[1 : len(ts)-1])
	}
	for _, word := range []string{"OR", "BETWEEN", "CASE"} {
		if len(sqltext.Split(ts, word)) > 1 {
			return nil
		}
	}
	parts := sqltext.Split(ts, "AND")
	if len(parts) == 1 {
		return parts
	}
	var out [][]sqltext.Token
	for _, part := range parts {
		out = append(out, conjuncts(part)...)
	}
	return out
}

package sqltext

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// WrapStored returns a valid statement with a function around the values that it stores in some
// columns. All has the columns of an INSERT that names none. Calls has the function's further
// arguments for each column to wrap, by its name in lower case. Parameters keep their numbers.
func WrapStored(sql string, all []string, function string, calls map[string]string) string {
	w := wrapper{sql: sql, function: function, calls: calls}
	ts := slices.DeleteFunc(Lex(sql), func(t Token) bool { return t.Kind == Comment })
	for ts = ts[:find(ts, ";")]; len(ts) > 0; {
		switch ts = ts[find(ts, "INTO", "SET"):]; {
		case len(ts) == 0:
		case ts[0].Is("INTO"):
			ts = w.insert(ts[2:], all)
		default:
			ts = w.assignments(ts[1:])
		}
	}
	return w.out.String() + sql[w.copied:]
}

// find returns the index of the first of these words outside of parentheses, or len(ts). It skips
// the FROM of IS DISTINCT FROM.
func find(ts []Token, words ...string) int {
	for i := 0; i < len(ts); i++ {
		switch {
		case ts[i].Is("("):
			i = Closing(ts, i)
		case i > 0 && ts[i-1].Is("DISTINCT"):
		case slices.ContainsFunc(words, ts[i].Is):
			return i
		}
	}
	return len(ts)
}

// wrapper copies a statement from left to right.
type wrapper struct {
	sql, function string
	calls         map[string]string

	out    strings.Builder
	copied int // bytes of sql
}

func (w *wrapper) wrap(before string, ts []Token, after string) {
	from, to := ts[0].Pos, ts[len(ts)-1].End
	w.out.WriteString(w.sql[w.copied:from] + " " + before + w.sql[from:to] + after + " ")
	w.copied = to
}

// insert wraps the rows of an INSERT, given what follows the table's name. It returns the rest.
func (w *wrapper) insert(ts []Token, columns []string) []Token {
	for ts[0].Is(".") || ts[0].Is("AS") {
		ts = ts[2:]
	}
	if list, end := Inside(ts, 0); list != nil {
		columns = namesIn(list)
		ts = ts[end+1:]
	}
	end := find(ts, "ON", "RETURNING")
	for end < len(ts) && ts[end].Is("ON") && !ts[end+1].Is("CONFLICT") { // of a join
		end += 1 + find(ts[end+1:], "ON", "RETURNING")
	}
	switch source := ts[:end]; {
	case source[0].Is("DEFAULT"):
	case source[0].Is("VALUES") && find(source, "UNION", "EXCEPT", "INTERSECT") == end:
		for _, row := range Split(source[1:], ",") {
			w.row(columns, row[1:len(row)-1])
		}
	default:
		w.query(columns, source)
	}
	return ts[end:]
}

// assignments wraps the values that follow SET. It returns the rest.
func (w *wrapper) assignments(ts []Token) []Token {
	end := find(ts, "FROM", "WHERE", "ON", "RETURNING", "ORDER", "LIMIT")
	for _, assignment := range Split(ts[:end], ",") {
		at := find(assignment, "=")
		columns := namesIn(assignment[:at])
		value := assignment[at+1:]
		if value[0].Is("=") { // SQLite accepts ==
			value = value[1:]
		}
		for len(columns) > 1 && len(value) > 0 && value[0].Is("(") && Closing(value, 0) == len(value)-1 {
			value = value[1 : len(value)-1]
		}
		if len(columns) > 1 && slices.ContainsFunc([]string{"SELECT", "WITH", "VALUES"}, value[0].Is) {
			w.query(columns, value)
		} else {
			w.row(columns, value)
		}
	}
	return ts[end:]
}

// row wraps a list of expressions.
func (w *wrapper) row(columns []string, list []Token) {
	for i, value := range Split(list, ",") {
		if args, ok := w.calls[columns[i]]; ok {
			w.wrap(w.function+"(", value, ", "+args+")")
		}
	}
}

// query wraps the columns of a SELECT. The WHERE keeps an upsert's ON from being read as that of a join.
func (w *wrapper) query(columns []string, ts []Token) {
	var names, values []string
	for i, column := range columns {
		names = append(names, fmt.Sprint("c", i))
		values = append(values, names[i])
		if args, ok := w.calls[column]; ok {
			values[i] = fmt.Sprintf("%s(%s, %s)", w.function, names[i], args)
		}
	}
	w.wrap("WITH _fb_new("+strings.Join(names, ", ")+") AS (", ts, ") SELECT "+strings.Join(values, ", ")+" FROM _fb_new WHERE 1")
}

// namesIn returns the names of a list, in lower case.
func namesIn(list []Token) (names []string) {
	for _, t := range list {
		if t.Kind != Other {
			names = append(names, schema.Lower(t.Ident()))
		}
	}
	return names
}

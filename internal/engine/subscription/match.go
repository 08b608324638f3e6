package subscription

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// equality is a condition that every row of the query fulfils: a stored column equals one
// of some values in type and bytes.
type equality struct {
	column int // index in a row of the table
	values []record.Value
}

// findEquality returns the most selective equality that WHERE demands of relation i. It returns nil if
// there is none, or if the SQL is too complex to be sure.
func findEquality(sh shape, rs relations, i int, args []record.Value) *equality {
	params := map[int]int{} // byte offset → number of the parameter there
	sqltext.EachParameter(sqltext.Lex(sh.sql), func(at sqltext.Token, number int, _ string) { params[at.Pos] = number })
	t := rs[i].table
	var best *equality
	for _, cond := range conjuncts(sh.where) {
		left, right := membership(cond)
		c, ok := rs.column(left)
		if !ok || c.relation != i {
			continue
		}
		values := constants(right, params, args)
		kept := affinityOf(columnAt(t, c.at).Type)
		if len(values) == 0 || slices.ContainsFunc(values, func(v record.Value) bool { return !kept(v) }) {
			continue
		}
		m := &equality{column: c.at, values: values}
		if best == nil || m.better(best, len(t.Key)) {
			best = m
		}
	}
	return best
}

// better prefers the last key column, and then fewer values.
func (m *equality) better(o *equality, key int) bool {
	place := func(m *equality) int {
		if m.column < key {
			return m.column + 1
		}
		return 0
	}
	return place(m) > place(o) || place(m) == place(o) && len(m.values) < len(o.values)
}

// membership splits a condition at IN before a list, or else at =.
func membership(cond []sqltext.Token) (left, right []sqltext.Token) {
	if parts := sqltext.Split(cond, "IN"); len(parts) == 2 && len(parts[1]) > 0 && parts[1][0].Is("(") {
		return parts[0], parts[1]
	}
	return sides(cond)
}

// constants reads a literal or parameter, or a list of them in parentheses.
func constants(ts []sqltext.Token, params map[int]int, args []record.Value) []record.Value {
	if len(ts) == 0 {
		return nil
	}
	parts := [][]sqltext.Token{ts}
	if ts[0].Is("(") {
		if sqltext.Closing(ts, 0) != len(ts)-1 {
			return nil
		}
		parts = sqltext.Split(ts[1:len(ts)-1], ",")
	}
	var out []record.Value
	for _, p := range parts {
		v, ok := constant(p, params, args)
		if !ok {
			return nil
		}
		out = append(out, v)
	}
	return out
}

func constant(ts []sqltext.Token, params map[int]int, args []record.Value) (record.Value, bool) {
	if len(ts) == 0 {
		return record.Value{}, false
	}
	if n := params[ts[0].Pos]; n > 0 && n <= len(args) {
		return args[n-1], len(ts) == 1
	}
	if len(ts) != 1 {
		return record.Value{}, false
	}
	switch t := ts[0]; {
	case t.Kind == sqltext.String && t.Text[0] == '\'' && strings.HasSuffix(t.Text, "'") && len(t.Text) > 1:
		return record.Of(strings.ReplaceAll(t.Text[1:len(t.Text)-1], "''", "'")), true
	case t.Kind == sqltext.Number:
		n, err := strconv.ParseInt(t.Text, 10, 64)
		return record.Of(n), err == nil
	}
	return record.Value{}, false
}

// affinityOf returns a function that reports whether a column of the declared type stores a
// value unchanged. Such a value equals a stored one only if type and bytes are equal.
// Source: sections 3.1 and 4.2 of https://www.sqlite.org/datatype3.html
func affinityOf(declared string) func(record.Value) bool {
	u := strings.ToUpper(declared)
	has := func(s string) bool { return strings.Contains(u, s) }
	var types []record.Type
	switch {
	case has("INT"):
		// the smallest integer can also equal a real number
		return func(v record.Value) bool { return v.Type == record.Integer && v.Int != math.MinInt64 }
	case has("CHAR"), has("CLOB"), has("TEXT"):
		types = []record.Type{record.Text}
	case has("BLOB"), u == "":
		types = []record.Type{record.Text, record.Blob}
	}
	return func(v record.Value) bool { return slices.Contains(types, v.Type) }
}

package pgrewrite

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// Comparison is a comparison of an expression with a constant or a parameter.
type Comparison struct {
	Expression    string       // as written
	Type          pgvalue.Type // of the expression
	Table, Column string       // set if the expression is a column of one known table
	Computed      bool         // the expression has no affinity, so SQLite converts neither side
	Ordered       bool         // it tests for less or greater
	Negated       bool

	Other     string       // the other side, as written
	Constant  record.Value // its value; for date() and its kind, an example
	Parameter int          // from 1, if the other side is a parameter instead
}

// Comparisons returns the comparisons with constants in a statement. It translates nothing.
func Comparisons(ts []Token, schema Schema) []Comparison {
	t, err := parse(ts)
	if err != nil {
		return nil
	}
	y := newTyper(t, schema, nil, false)
	tables := y.tablesByColumn(schema)
	parameters := map[int]int{} // by position
	sqltext.EachParameter(ts, func(at Token, number int, _ string) { parameters[at.Pos] = number })
	written := func(s span) string { return sqltext.Text(ts[s.from:min(s.to, s.from+maxChain)]) }
	var found []Comparison
	add := func(c comparison, expr, other span) {
		if y.isValue(expr) || y.is(expr.from, "CURRENT_DATE", "CURRENT_TIMESTAMP") {
			return
		}
		if expr.to-expr.from > 2 && y.is(expr.to-2, "COLLATE") {
			expr.to -= 2
		}
		one := Comparison{Expression: written(expr), Type: y.valueType(expr), Ordered: c.ordered, Negated: c.negated}
		if value := (span{expr.from + 1, expr.to}); y.is(expr.from, "+") && y.isOperand(value) { // only removes the affinity
			one.Type = y.valueType(value)
		}
		one.Computed = !y.isColumn(expr) && !y.isGroup(expr, "(") && !y.is(expr.from, "CAST")
		if name := y.name(expr.to - 1); y.isColumn(expr) && len(tables[name]) == 1 && len(y.definitionsOf(expr)) == 0 {
			one.Table = tables[name][0]
			one.Column = name
		}
		sources := []span{other}
		for i := 0; i < min(len(sources), maxChain); i++ {
			s := sources[i]
			if s.from >= s.to {
				continue
			}
			one.Other = written(s)
			one.Constant = y.constant(s)
			one.Parameter = 0
			if y.isValue(s) {
				one.Parameter = parameters[ts[s.from].Pos]
			}
			if one.Constant.Type != record.Null || one.Parameter > 0 {
				found = append(found, one)
			} else {
				sources = append(sources, y.branches(s)...)
			}
		}
	}
	for _, c := range y.compared {
		if c.left.from >= c.left.to || y.is(y.clause[c.left.from], "SET") && y.is(c.left.from-1, "SET", ",") { // an assignment
			continue
		}
		for _, right := range c.rights {
			add(c, c.left, right)
			add(c, right, c.left)
		}
	}
	return found
}

// tablesByColumn returns, for each name of a column, those of the statement's tables that have it.
func (y *typer) tablesByColumn(schema Schema) map[string][]string {
	tables := map[string][]string{}
	for table := range y.tables {
		for _, c := range schema[table] {
			tables[c.Name] = append(tables[c.Name], table)
		}
	}
	return tables
}

// Example returns what [Comparison.Constant] would be for an expression.
func Example(sql string) record.Value {
	ts, _ := Lex(sql) // no tokens, no example
	t, err := parse(ts)
	if err != nil || len(ts) == 0 {
		return record.Value{}
	}
	return newTyper(t, nil, nil, false).constant(span{0, len(ts)})
}

// strftimeExample fills in a format of strftime.
var strftimeExample = strings.NewReplacer("%Y", "2006", "%m", "01", "%d", "02", "%H", "15", "%M", "04", "%S", "05", "%f", "05.000",
	"%F", time.DateOnly, "%T", time.TimeOnly, "%s", "1136214245", "%J", "2453738.1", "%w", "1", "%u", "1", "%j", "002", "%W", "01")

// constant returns the value of a literal, or an example of the result of SQLite's functions for
// times. It returns NULL for other expressions.
func (y *typer) constant(s span) record.Value {
	function, args := y.call(s)
	single := s.to == s.from+1
	isClock := func(part span) bool {
		return y.is(part.from, "unixepoch", "julianday", "strftime") && y.is(part.from+1, "(")
	}
	switch first := y.at(s.from); {
	case single && isText(first):
		return record.Of(first.Ident())
	case single && first.Kind == sqltext.Number:
		if n, err := strconv.ParseInt(first.Text, 10, 64); err == nil {
			return record.Int(n)
		}
		if f, err := strconv.ParseFloat(first.Text, 64); err == nil {
			return record.Of(f)
		}
	case !single && !slices.ContainsFunc(y.ts[s.from:min(s.to, s.from+maxChain)], isNoArithmetic):
		return record.Int(1) // as for a date without its quotes
	case len(y.split(s, "||")) > 1:
		return y.joinedConstants(y.split(s, "||"))
	case function == "date", single && first.Is("CURRENT_DATE"):
		return record.Of(time.DateOnly)
	case function == "datetime", single && first.Is("CURRENT_TIMESTAMP"):
		return record.Of(time.DateTime)
	case function == "strftime":
		if format := y.at(args[0].from); isText(format) {
			return record.Of(strftimeExample.Replace(format.Ident()))
		}
	case slices.ContainsFunc(y.split(s, arithmetics...), isClock) && y.valueType(s).IsNumber():
		return record.Of(1136214245.0)
	}
	return record.Value{}
}

func isNoArithmetic(t Token) bool {
	return t.Kind != sqltext.Number && !slices.ContainsFunc(arithmetics, t.Is)
}

// joinedConstants returns the text that || makes of some parts; NULL unless all are constant texts.
func (y *typer) joinedConstants(parts []span) record.Value {
	var text strings.Builder
	for _, part := range parts {
		v := y.constant(part)
		if v.Type != record.Text {
			return record.Value{}
		}
		text.WriteString(v.Data)
	}
	return record.Of(text.String())
}

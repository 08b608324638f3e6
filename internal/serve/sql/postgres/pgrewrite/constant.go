package pgrewrite

import (
	"strconv"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
)

// Comparison is a comparison of an expression with a constant.
type Comparison struct {
	Expression    string       // as written
	Type          pgvalue.Type // of the expression
	Table, Column string       // set if the expression is a column of one known table
	Ordered       bool         // it tests for less or greater

	// Constant is an integer or a text. For date() and its kind, it is an example of the result.
	Constant record.Value
}

// Comparisons returns the comparisons with constants in the tokens of a text. It translates nothing.
func Comparisons(text string, ts []Token, schema Schema) []Comparison {
	t, err := parse(ts)
	if err != nil {
		return nil
	}
	y := newTyper(t, schema, nil, false)
	tables := y.tablesByColumn(schema)
	var found []Comparison
	add := func(c comparison, expr, other span) {
		constant, ok := y.constant(other)
		if !ok || expr.from >= expr.to || y.isValue(expr) {
			return
		}
		one := Comparison{Expression: text[ts[expr.from].Pos:ts[expr.to-1].End], Type: y.valueType(expr), Ordered: c.ordered, Constant: constant}
		if name := y.name(expr.to - 1); y.isColumn(expr) && len(tables[name]) == 1 && len(y.definitionsOf(expr)) == 0 {
			one.Table = tables[name][0]
			one.Column = name
		}
		found = append(found, one)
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

// constant returns the value of a literal, or an example of the result of a function that gives a time as text.
func (t *tree) constant(s span) (record.Value, bool) {
	function, _ := t.call(s)
	single := s.to == s.from+1
	switch first := t.at(s.from); {
	case single && isText(first):
		return record.Of(first.Ident()), true
	case single && first.Kind == sqltext.Number:
		n, err := strconv.ParseInt(first.Text, 10, 64)
		return record.Int(n), err == nil
	case function == "date", single && first.Is("CURRENT_DATE"):
		return record.Of(time.DateOnly), true
	case function == "datetime", single && first.Is("CURRENT_TIMESTAMP"):
		return record.Of(time.DateTime), true
	}
	return record.Value{}, false
}

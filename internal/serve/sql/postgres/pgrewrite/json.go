package pgrewrite

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// JSON and arrays are text in SQLite. This file refuses the operators to which PostgreSQL gives
// another meaning for them.

var checkNoContainer = "iif(@ GLOB '[[{]*', " + fail(jsonAsNumber) + ", @)"

// declaresJSON reports whether s has the type of JSON or of an array, by its syntax or as a parameter.
func (y *typer) declaresJSON(s span) bool {
	t := y.lastCast(s)
	if n := y.parameterAt(s); n > 0 && n <= len(y.declared) {
		t = y.declared[n-1]
	}
	return t == pgvalue.JSON || t == pgvalue.JSONB || y.is(s.to-1, "]") && y.isOperand(s)
}

// checkConcatenation refuses the || at i if PostgreSQL would merge its operands.
func (y *typer) checkConcatenation(i int) error {
	sides := y.textOperands(i)
	declared := func(s span) bool { return y.originOf(s)&fromJSONType != 0 }
	merges := func(part, other span) bool {
		text := y.at(other.from).Text
		isJSON := y.originOf(other)&fromArrow != 0 || strings.HasPrefix(text, "'{") || strings.HasPrefix(text, "'[")
		return y.originOf(part)&fromArrow != 0 && (y.parameterAt(other) > 0 || isJSON && text != "'['" && text != "'{'")
	}
	if !slices.ContainsFunc(sides, declared) && !merges(sides[0], sides[1]) {
		return nil
	}
	return sqlstate.NotSupported.Errorf("|| cannot merge JSON or arrays").
		WithHint("Merge objects with json_patch(a, b), or append to a list with json_insert(a, '$[#]', b). To join text, use concat(a, b).")
}

// checkJSONComparison refuses to order JSON, and to compare it with a number: '80' is greater than
// both '100' and 1000. A numeric column or cast is an exception, because it converts the other side.
func (y *typer) checkJSONComparison(c comparison) error {
	misleads := func(s, other span) bool {
		switch {
		case y.originOf(s)&wholeJSON == 0, y.valueType(s) != pgvalue.Text && (!c.ordered || y.isColumn(s)):
			return false
		case y.valueType(other).IsNumber():
			return y.is(other.from, "TRUE", "FALSE") || !y.isColumn(other) && sqliteTypes[y.lastCast(other)] == ""
		}
		return c.ordered
	}
	if c.array || !slices.ContainsFunc(c.rights, func(s span) bool { return misleads(c.left, s) || misleads(s, c.left) }) {
		return nil
	}
	return sqlstate.NotSupported.Errorf("JSON would be compared as text").WithHint("Use ->> and a cast, such as (meta->>'port')::numeric > 100.")
}

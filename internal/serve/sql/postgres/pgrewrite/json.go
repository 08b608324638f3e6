package pgrewrite

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// JSON and arrays are text in SQLite. This file refuses the operators to which PostgreSQL gives
// another meaning for them.

var errJSONAsText = sqlstate.NotSupported.Errorf("JSON would be compared as text").
	WithHint("Use ->> and a cast, such as (meta->>'port')::numeric > 100. To compare the text, cast it to text.")

// declaresJSON reports whether s has the type of JSON or of an array, by its syntax, or as a column or parameter.
func (y *typer) declaresJSON(s span) bool {
	t := cmp.Or(y.lastCast(s), y.columnAt(s).Format)
	if n := y.parameterAt(s); n > 0 && n <= len(y.declared) {
		t = y.declared[n-1]
	}
	return t == pgvalue.JSON || t == pgvalue.JSONB || y.is(s.to-1, "]") && y.isOperand(s)
}

// checkConcatenation checks the operands of the || at i. PostgreSQL would merge JSON or arrays.
func (y *typer) checkConcatenation(i int) error {
	left := y.chainBefore(i, "->", "->>")
	right := y.chainAfter(i)
	if (y.originOf(left)|y.originOf(right))&fromJSON != 0 {
		return sqlstate.NotSupported.Errorf("|| cannot merge JSON or arrays").
			WithHint("Merge objects with json_patch(a, b), or append to a list with json_insert(a, '$[#]', b). To join text, use concat(a, b).")
	}
	return cmp.Or(y.requireText(left), y.requireText(right))
}

// jsonAsText makes the ->> at i give text. In SQLite it gives 1 and 1.5, where -> keeps true and 1.50.
func (x *translation) jsonAsText(i int) {
	left := x.chainBefore(i, "->", "->>", "||")
	key := x.chainAfter(i)
	whole := span{left.from, key.to}
	// Only a JSON string can equal a text that is not JSON. Unchanged, the comparison can use an index.
	mayBeJSON := func(s span) bool {
		return !x.isValue(s) || !isText(x.at(s.from)) || json.Valid([]byte(x.at(s.from).Ident()))
	}
	if c := x.comparisonAt(whole.to); c.left == whole && len(c.rights) > 0 && !c.ordered && !c.array && !slices.ContainsFunc(c.rights, mayBeJSON) {
		return
	}
	x.wrapWith(whole, func(sql string) string {
		asJSON := x.render(left) + " -> " + x.render(key)
		return fill(toText, "iif(typeof("+sql+") IN ('integer', 'real'), "+asJSON+", "+sql+")")
	})
}

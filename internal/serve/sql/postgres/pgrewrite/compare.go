package pgrewrite

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// compare gives the operands of a comparison one type, or refuses it. In SQLite every number is less
// than every text, so a comparison of the two would hold for all rows, or for none.
func (x *translation) compare(c comparison) error {
	if err := x.checkJSONComparison(c); err != nil {
		return err
	}
	if x.originOf(c.left)&fromJSON != 0 {
		x.compareJSON(c, c.left, c.rights)
	}
	if c.array {
		return nil
	}
	for _, s := range c.rights {
		if x.originOf(s)&fromJSON != 0 {
			x.compareJSON(c, s, []span{c.left})
		}
	}
	// A test for equality stays possible: it finds the text that a column of numbers may hold.
	if !c.ordered && !(c.negated && x.writes) {
		return nil
	}
	for _, s := range c.operands() {
		if want := x.places[s]; want.IsNumber() && (c.ordered || x.at(s.from).Text != "''") {
			if err := x.require(s, want); err != nil {
				return err
			}
		}
	}
	if x.writes {
		x.checkTimes(c)
	}
	return nil
}

// require converts the strings and parameters that s may give to numbers or booleans, or refuses them.
func (x *translation) require(s span, want pgvalue.Type) error {
	function, _ := x.call(s)
	first := span{s.from, s.from + 1}
	switch t := x.valueType(s); {
	case x.isValue(s) && isText(x.at(s.from)):
		if x.checkString(s, want) == nil {
			return nil
		}
		if x.checkString(s, pgvalue.Timestamp) == nil {
			return pgvalue.ErrTimeForInteger
		}
		return sqlstate.BadText.Errorf("%.40q is not a valid %v", x.at(s.from).Ident(), want).
			WithHint("If the column holds text, compare CAST(… AS TEXT).")
	case function == "date", function == "datetime", s == first && x.is(s.from, "CURRENT_DATE", "CURRENT_TIMESTAMP"):
		return pgvalue.ErrTimeForInteger
	case x.isColumn(s):
		return nil
	case !x.isOperand(s) || !x.isValue(first):
	case t.IsTime():
		return pgvalue.ErrTimeForInteger
	case t == pgvalue.Text && want == pgvalue.Bool:
		x.wrap(s, toBoolean)
	case t == pgvalue.Text:
		x.wrap(s, toNumber)
	}
	for _, branch := range x.branches(s) {
		if err := x.require(branch, want); err != nil {
			return err
		}
	}
	return nil
}

// compareJSON translates the comparison of a part of a JSON text with other expressions. Compared
// with text, the part is text, as in PostgreSQL. Compared with a number, which PostgreSQL refuses, it
// keeps the type that SQLite gives it.
func (x *translation) compareJSON(c comparison, part span, others []span) {
	var text, number bool
	var untyped []span // parameters
	for _, s := range others {
		t := x.valueType(s)
		switch {
		case c.array:
			text = x.parameterAt(s) == 0 || !t.Element().Plain().IsNumber()
			text = text && !x.castOf(span{s.from, s.from + 1}).Type.Element().IsNumber()
		case t.IsNumber():
			number = true
		case x.valueType(part) == pgvalue.Text:
			text = true
		case t == pgvalue.Unknown && x.parameterAt(s) > 0:
			untyped = append(untyped, s)
		case !c.ordered && x.isValue(s) && isText(x.at(s.from)) && !json.Valid([]byte(x.at(s.from).Ident())):
			// Only a JSON string can equal this. Unchanged, the comparison can use an index.
		default:
			text = text || t == pgvalue.Text || t.IsTime() || t == pgvalue.Unknown && x.hasParameter(s)
		}
	}
	switch {
	case number && (c.ordered || !text && untyped == nil):
		for _, s := range others {
			if x.parameterAt(s) > 0 && len(others) == 1 || c.ordered && x.isValue(s) {
				x.wrap(s, toNumber) // the cast also converts "80" on the other side
			}
		}
	case c.ordered && !text && untyped != nil:
		// Only its value tells whether the parameter is a number.
		x.wrap(part, "iif(typeof("+x.edits[untyped[0].from].text+") = 'text', "+toText+", "+toNumber+")")
	case text || untyped != nil:
		x.jsonAsText(part)
		if !x.extracts(part) && !x.beginsSelect(part.from+1) {
			x.wrap(part, toText)
		}
		for _, s := range untyped {
			n := x.parameterAt(s)
			x.params[n-1] = cmp.Or(x.params[n-1], pgvalue.Text)
		}
	}
}

// hasParameter reports whether s is a parameter in parentheses or in a call such as coalesce.
func (x *translation) hasParameter(s span) bool {
	return s.to-s.from < maxChain && slices.ContainsFunc(x.branches(s), func(b span) bool { return x.parameterAt(b) > 0 })
}

// jsonAsText makes each ->> whose value s may give return text, as in PostgreSQL.
func (x *translation) jsonAsText(s span) {
	if x.originOf(s)&fromJSON == 0 || x.madeText[s] {
		return
	}
	x.madeText[s] = true
	switch {
	case !x.extracts(s):
		for _, branch := range x.branches(s) {
			x.jsonAsText(branch)
		}
	case x.isOperand(s): // json_extract
		x.wrap(s, toText)
	default: // -> keeps true and 1.50, where ->> gives 1 and 1.5
		key := x.chainBefore(s.to)
		x.addWrapper(s.from, wrapper{to: s.to, rewrite: func(sql string) string {
			asJSON := x.render(span{s.from, key.from - 1}) + " -> " + x.render(key)
			return fill(toText, "iif(typeof("+sql+") IN ('integer', 'real'), "+asJSON+", "+sql+")")
		}})
	}
}

// textOperands returns the expressions that the operator or function at i reads as text.
func (t *tree) textOperands(i int) []span {
	switch {
	case t.is(i, "||"):
		return []span{t.chainBefore(i, "->", "->>"), t.chainAfter(i)}
	case t.is(i, "LIKE"), t.is(i, "NOT") && t.is(i+1, "LIKE"):
		return []span{t.sideBefore(i)}
	case t.is(i+1, "(") && t.is(i, "lower", "upper", "trim", "length", "replace", "substr", "concat", "string_agg"):
		return t.split(t.inside(i+1), ",")
	}
	return nil
}

// checkTimes makes a write fail at a row for which a comparison of two times has another result than
// that of their texts. The comparison itself stays, so that it can use an index.
func (x *translation) checkTimes(c comparison) {
	whole := span{c.left.from, c.rights[len(c.rights)-1].to}
	isTime := func(s span) bool {
		return x.valueType(s).IsTime() || x.isValue(s) && isText(x.at(s.from)) && x.checkString(s, pgvalue.Timestamp) == nil && x.places[s] != pgvalue.Text
	}
	if whole.from >= whole.to || x.parent[whole.from] != x.parent[whole.to-1] || !x.isCondition(whole) && !x.filters(whole) || !slices.ContainsFunc(c.operands(), isTime) {
		return
	}
	operators := []string{">=", "<="} // of BETWEEN
	if len(c.rights) == 1 {
		operators = []string{x.at(c.left.to).Text}
	}
	if len(c.rights) != len(operators) || !slices.Contains(comparisons, operators[0]) || x.quantifies(c.left.to+1) {
		return
	}
	x.addWrapper(whole.from, wrapper{to: whole.to, rewrite: func(sql string) string {
		for i, right := range c.rights {
			sql = timesAgree("("+x.render(c.left)+")", operators[i], "("+x.render(right)+")") + " AND " + sql
		}
		return "(" + sql + ")"
	}})
}

// timesAgree returns a condition that is true, or ends the statement.
func timesAgree(a, operator, b string) string {
	const (
		format = "CASE WHEN typeof(@) IN ('integer', 'real') THEN 'number' WHEN @ GLOB '????-??-??*' THEN 'text' END"
		day    = "julianday(@)"
		fine   = "@ GLOB '*.[0-9][0-9][0-9][0-9]*'" // SQLite's functions know only milliseconds
	)
	both := func(template, join string) string {
		return "(" + fill(template, a) + " " + join + " " + fill(template, b) + ")"
	}
	differ := both(format, "<>") + " OR " + both("@", operator) + " <> " + both(day, operator) +
		" AND NOT (" + both(day, "=") + " AND " + both(fine, "OR") + ")"
	return "iif(" + differ + ", " + fill(fail(badTime), a) + ", 1)"
}

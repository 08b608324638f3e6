package pgrewrite

import (
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// checkOverflow ends a statement where SQLite would go on with a real number.
var checkOverflow = "iif(typeof(@) = 'real', " + abort(overflow) + ", @)"

// asDecimal hides the error of binary arithmetic, which PostgreSQL's numeric does not have. Larger
// numbers may need more than fifteen digits.
const asDecimal = "iif(abs(@) < 1e9, printf('%.15g', @) + 0, @)"

// computes reports whether the token at i is an arithmetic operator, and no sign or the star of SELECT *.
func (t *tree) computes(i int) bool { return t.is(i, arithmetics...) && t.operandStart(i-1) < i }

// arithmeticResult checks the result of a sum or product, if the operator at i is its first.
func (x *translation) arithmeticResult(i int) {
	whole := span{x.chainBefore(i).from, x.chainAfter(i, arithmetics...).to}
	isPart := func(s span) bool { return x.is(s.from-1, arithmetics...) || x.is(s.to, arithmetics...) }
	group := span{whole.from - 1, whole.to + 1}
	switch o := x.originOf(whole); {
	case isPart(whole), x.isGroup(group, "(") && x.isOperand(group) && isPart(group):
	case o&fromFloat != 0, x.find(span{i, whole.to}, "+", "-", "*") < 0:
	case o&fromNumeric != 0 && x.find(whole, "/") < 0:
		x.wrap(whole, asDecimal)
	case x.of(whole) == pgvalue.Int8:
		x.wrap(whole, checkOverflow)
	}
}

// arithmeticOperands checks the operands of the operator at i.
func (x *translation) arithmeticOperands(i int) error {
	for _, s := range []span{x.chainBefore(i, "->", "->>", "||"), x.chainAfter(i, "->", "->>", "||")} {
		if err := x.requireNumber(s); err != nil {
			return err
		}
	}
	if x.is(i, "/", "%") {
		return x.divide(i)
	}
	return nil
}

// requireNumber refuses an operand that SQLite would read as 0, or a time that it would read as its year.
func (x *translation) requireNumber(s span) error {
	switch t := x.ownType(s); {
	case x.originOf(s)&fromJSON != 0:
		return sqlstate.TypeMismatch.Errorf("JSON cannot be used as a number").
			WithHint("Use ->> and a cast, such as (meta->>'port')::numeric. To remove an element, use json_remove(…, '$[0]').")
	case t.IsTime(), x.computesTime(s):
		x.wrap(s, checkNoTime)
	case t == pgvalue.Text, t == pgvalue.Bytea:
		return errMismatch(t, pgvalue.Numeric)
	}
	return nil
}

// divide translates the / or % at i. SQLite holds a whole numeric as an integer, which keeps all of
// its digits, but would make the division drop the remainder.
func (x *translation) divide(i int) error {
	left := x.chainBefore(i, "*", "/", "%", "->", "->>")
	right := x.chainAfter(i, "->", "->>")
	switch o := x.originOf(left) | x.originOf(right); {
	case o&fractional != 0 && x.is(i, "/"):
		x.wrap(span{i, i + 1}, "* 1.0 /")
	case o&fractional != 0: // SQLite's % drops the fractions of its operands
		x.wrap(left, fill(checkInteger, "(@)"))
		x.wrap(right, fill(checkInteger, "(@)"))
	case o&fromSum != 0 && x.is(i, "/"): // in PostgreSQL, the width of the integers decides
		return sqlstate.NotSupported.Errorf("the division of a sum of integers would drop the fraction").
			WithHint("Write sum(n)::numeric / count(*) to keep it, or sum(n)::bigint / count(*) to drop it.")
	}
	if n, _ := strconv.ParseFloat(x.at(right.from).Text, 64); n == 0 || right.to > right.from+1 {
		x.wrapWith(right, func(sql string) string {
			return "iif(" + sql + " = 0, " + fill(fail(byZero), x.render(left)) + ", " + sql + ")"
		})
	}
	return nil
}

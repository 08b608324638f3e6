package pgrewrite

import (
	"slices"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// findOperands fills t.starts and t.ends. An operand is a value, a name, a call or a group, with its casts.
func (t *tree) findOperands() {
	t.starts = make([]int, len(t.ts))
	t.ends = make([]int, len(t.ts))
	var typeEnd, castStart int // of the last cast
	for i := range t.ts {
		start := castStart
		if i >= typeEnd {
			start = t.startOf(i)
		}
		if t.is(i, "::") {
			_, typeEnd, _ = t.castType(i)
			castStart = t.operandStart(i - 1)
		}
		t.starts[i] = start
		t.ends[i] = i
		if start <= i {
			t.ends[start] = i + 1
		}
	}
}

// startOf computes t.starts[i] from the earlier ones.
func (t *tree) startOf(i int) int {
	first := min(i, t.match[i])
	switch kind := t.ts[i].Kind; {
	case t.is(first-1, "FILTER", "OVER") && t.is(first-2, ")") && t.match[i] <= i:
		return t.starts[first-2]
	case first < i && !t.is(first, "CASE") && (t.name(first-1) != "" || t.is(first-1, "EXISTS")):
		return first - 1
	case first < i:
		return first
	case isName(t.ts[i]) && t.is(i-1, ".") && t.name(i-2) != "":
		return t.starts[i-2]
	case kind == sqltext.Other, kind == sqltext.Word && t.name(i) == "":
		return i + 1
	}
	return i
}

// operandStart returns the start of the operand that ends with the token at last. It returns last+1
// if no operand ends there.
func (t *tree) operandStart(last int) int {
	if last < 0 {
		return 0
	}
	return t.starts[last]
}

// binders are the operators that bind more tightly than a comparison.
var (
	arithmetics = []string{"+", "-", "*", "/", "%"}
	binders     = slices.Concat(arithmetics, []string{"||", "->", "->>", "&", "|", "<<", ">>"})
	sideJoiners = slices.Concat(binders, []string{"COLLATE"})
)

// chainBefore returns the operands that these operators join, and that end before the token at i.
func (t *tree) chainBefore(i int, operators ...string) span {
	from := t.operandStart(i - 1)
	for range maxChain {
		if t.is(from-1, "+", "-") && t.operandStart(from-2) == from-1 { // a sign
			from--
		}
		if !t.is(from-1, operators...) {
			break
		}
		from = t.operandStart(from - 2)
	}
	return span{from, max(from, i)}
}

// chainAfter returns the operands that these operators join, and that start after the token at i.
func (t *tree) chainAfter(i int, operators ...string) span {
	to := i
	for n := 0; n == 0 || n < maxChain && t.is(to, operators...); n++ {
		to++
		if t.is(to, "+", "-") {
			to++
		}
		if to < len(t.ts) {
			to = t.ends[to]
		}
	}
	return span{i + 1, to}
}

// sideBefore returns the side of a comparison that ends before the token at i.
func (t *tree) sideBefore(i int) span { return t.chainBefore(i, sideJoiners...) }

// sideAfter returns the side of a comparison that starts after the token at i.
func (t *tree) sideAfter(i int) span { return t.chainAfter(i, sideJoiners...) }

// isOperand reports whether s is one operand.
func (t *tree) isOperand(s span) bool { return s.from < s.to && t.starts[s.to-1] == s.from }

// isGroup reports whether s is one group that begins with this token.
func (t *tree) isGroup(s span, open string) bool {
	return t.is(s.from, open) && t.match[s.from] == s.to-1
}

// isValue reports whether s is a string, a parameter or NULL. These get the type of their place.
func (t *tree) isValue(s span) bool {
	first := t.at(s.from)
	return s.to == s.from+1 && (isText(first) || first.Kind == sqltext.Parameter || first.Is("NULL"))
}

// adapts reports whether s is such a value, also in parentheses.
func (t *tree) adapts(s span) bool {
	return t.isValue(s) || t.isGroup(s, "(") && t.adapts(t.inside(s.from))
}

// isColumn reports whether s is a name, with or without its table.
func (t *tree) isColumn(s span) bool {
	return t.isOperand(s) && t.name(s.to-1) != "" && (s.to == s.from+1 || t.is(s.to-2, "."))
}

// parameterAt returns the number of the parameter that s is; 0 if it is no valid parameter.
func (t *tree) parameterAt(s span) int {
	if token := t.at(s.from); s.to == s.from+1 && token.Kind == sqltext.Parameter && token.Text[0] == '$' {
		if n, err := strconv.Atoi(token.Text[1:]); err == nil && n <= maxParameter {
			return n
		}
	}
	return 0
}

// call returns the function and the arguments of the call that s is; an empty name if it is none.
func (t *tree) call(s span) (function string, args []span) {
	if !t.isOperand(s) || t.name(s.from) == "" || s.to == s.from+1 || !t.is(s.from+1, "(") || t.find(s, "::") >= 0 {
		return "", nil
	}
	inside := t.inside(s.from + 1)
	if t.is(inside.from, "DISTINCT") {
		inside.from++
	}
	return t.name(s.from), t.split(inside, ",")
}

// filters reports whether s is a condition of a WHERE, ON or HAVING, joined only by AND and OR. There
// NULL and false mean the same.
func (t *tree) filters(s span) bool {
	if !t.is(s.from-1, "WHERE", "ON", "HAVING", "AND", "OR", "(") || !t.endsCondition(s.to) {
		return false
	}
	open := t.parent[s.from]
	if t.is(open, "(") && t.clause[s.from] < 0 {
		return t.filters(span{open, t.match[open] + 1})
	}
	return t.is(t.clause[s.from], "WHERE", "ON", "HAVING")
}

// endsCondition reports whether the token at i is no operator that binds more tightly than AND.
func (t *tree) endsCondition(i int) bool {
	return (t.at(i).Kind != sqltext.Other || t.is(i, ")", ",")) &&
		!t.is(i, "IS", "ISNULL", "NOTNULL", "NOT", "IN", "BETWEEN", "LIKE", "ILIKE", "GLOB", "REGEXP", "MATCH", "COLLATE")
}

// isSubqueryValue reports whether s is a subquery that stands for one value, and may have more rows.
func (y *typer) isSubqueryValue(s span) bool {
	if !y.isGroup(s, "(") || y.is(s.from-1, "FROM", "JOIN", "IN", "ALL", "AS") || y.is(s.from-2, "FROM", "JOIN", "IN") && y.is(s.from-1, "(") {
		return false
	}
	items := y.selected(y.inside(s.from))
	isTable := y.is(s.from-1, ",") && y.is(y.clause[s.from], "FROM", "ON")
	limit := y.find(y.inside(s.from), "LIMIT")
	limited := limit >= 0 && y.at(limit+1).Text == "1" && y.is(limit+2, ")", "OFFSET")
	return len(items) == 1 && !y.is(items[0].to-1, "*") && !isTable && !limited
}

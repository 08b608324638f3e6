package pgrewrite

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// withLike replaces ~~ and !~~, as which postgres_fdw sends LIKE and NOT LIKE.
func withLike(ts []Token) []Token {
	t := tree{ts: ts}
	out := make([]Token, 0, len(ts))
	for i := 0; i < len(ts); i++ {
		afterOperand := t.name(i-1) != "" || t.is(i-1, ")") || isText(t.at(i-1))
		if !afterOperand || !t.is(i, "~", "!~") || !t.is(i+1, "~") {
			out = append(out, ts[i])
			continue
		}
		if t.is(i, "!~") {
			out = append(out, Token{Kind: sqltext.Word, Text: "NOT", Pos: ts[i].Pos + 1, End: ts[i].Pos})
		}
		i++
		out = append(out, Token{Kind: sqltext.Word, Text: "LIKE", Pos: ts[i].Pos, End: ts[i].End})
	}
	return out
}

// pattern is the right side of a LIKE.
type pattern struct {
	span
	escape string // empty for none
	value  bool   // it is a string or a parameter, perhaps cast to text
}

// patternAfter returns the pattern of the LIKE at i.
func (t *tree) patternAfter(i int) pattern {
	p := pattern{span: t.sideAfter(i), escape: `\`}
	if t.is(p.to, "ESCAPE") {
		p.escape = t.at(p.to + 1).Ident()
	}
	first := span{p.from, p.from + 1}
	p.value = t.isValue(first) && (p.span == first || p.to == first.to+2 && t.castOf(first) == pgvalue.Cast{Type: pgvalue.Text})
	return p
}

// like translates the LIKE at i to GLOB, which does not ignore case. A string or parameter is
// converted before the statement runs, so that an index or a region can apply it.
func (x *translation) like(i int) error {
	p := x.patternAfter(i)
	if x.is(p.to, "ESCAPE") {
		if !isText(x.at(p.to+1)) || x.sideAfter(p.to).to != p.to+2 || utf8.RuneCountInString(p.escape) > 1 {
			return sqlstate.NotSupported.Errorf("ESCAPE needs a string of one character").WithHint("Write it as in ESCAPE '!'.")
		}
		x.remove(span{p.to, p.to + 2})
	}
	x.replace(i, "GLOB")
	if x.is(i-1, "NOT") {
		i--
	}
	switch n, t := x.parameterAt(span{p.from, p.from + 1}), x.ownType(x.sideBefore(i)); {
	case t.IsNumber(), t == pgvalue.Bytea:
		return errMismatch(t, pgvalue.Text)
	case x.is(p.to, binders...):
		return sqlstate.OverLimit.Errorf("the pattern of a LIKE has too many parts").WithHint("Put it in parentheses.")
	case p.value && isText(x.at(p.from)):
		glob, err := toGlob(x.at(p.from).Ident(), p.escape)
		x.replace(p.from, quote(glob))
		return err
	case n == 0 || !x.bound[n].isPattern:
		x.wrapWith(p.span, func(sql string) string { return globSQL("("+sql+")", p.escape) })
	}
	return nil
}

// globSteps returns the replacements that turn a pattern of LIKE into one of GLOB. Bytes that UTF-8
// lacks stand in for the escaped characters. After the first step, each escape begins a pair.
func globSteps(escape string) [][2]string {
	const self, percent, underscore = "\xf8", "\xf9", "\xfa"
	literal := [][2]string{{"[", "[[]"}, {"*", "[*]"}, {"?", "[?]"}}
	wildcards := [][2]string{{"%", "*"}, {"_", "?"}}
	if escape == "" {
		return slices.Concat(literal, wildcards)
	}
	hide := [][2]string{{escape + escape, self}, {escape + "%", percent}, {escape + "_", underscore}, {escape, ""}}
	restore := [][2]string{{percent, "%"}, {underscore, "_"}, {self, replaceAll(escape, literal)}}
	return slices.Concat(hide, literal, wildcards, restore)
}

func replaceAll(text string, steps [][2]string) string {
	for _, step := range steps {
		text = strings.ReplaceAll(text, step[0], step[1])
	}
	return text
}

func toGlob(pattern, escape string) (string, error) {
	steps := globSteps(escape)
	if escape != "" && strings.HasSuffix(replaceAll(pattern, steps[:1]), escape) {
		return "", failure(openEscape)
	}
	return replaceAll(pattern, steps), nil
}

// globSQL is toGlob for a pattern that the statement computes.
func globSQL(sql, escape string) string {
	for i, step := range globSteps(escape) {
		sql = "replace(" + sql + ", " + quoteBytes(step[0]) + ", " + quoteBytes(step[1]) + ")"
		if i == 0 && escape != "" {
			sql = "iif(substr(" + sql + ", -1) = " + quote(escape) + ", " + abort(openEscape) + ", " + sql + ")"
		}
	}
	return sql
}

func quoteBytes(text string) string {
	if utf8.ValidString(text) {
		return quote(text)
	}
	return fmt.Sprintf("x'%x'", text)
}

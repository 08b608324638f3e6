package pgrewrite

import (
	"math"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// edit changes a token, and the expressions that begin with it.
type edit struct {
	text     string
	replaced bool      // by text
	wrappers []wrapper // from the innermost to the outermost
}

// wrapper rewrites the SQL of an expression.
type wrapper struct {
	to      int // the end of the expression
	rewrite func(sql string) string
	inName  bool // the name of a result's column shows it
}

// maxRewritten limits the bytes that all wrappers of a statement produce. They repeat their
// operands, so nested ones grow exponentially.
const maxRewritten = 16 * sqltext.MaxStatement

func (x *translation) replace(i int, text string) {
	x.edits[i].text = text
	x.edits[i].replaced = true
}

func (x *translation) remove(s span) {
	for i := s.from; i < s.to; i++ {
		x.replace(i, "")
	}
}

func (x *translation) isRemoved(i int) bool { return x.edits[i].replaced && x.edits[i].text == "" }

// wrap puts an expression in the place of each @ of a template.
func (x *translation) wrap(s span, template string) {
	if template != "@" {
		x.wrapWith(s, func(sql string) string { return fill(template, sql) })
	}
}

func (x *translation) wrapWith(s span, rewrite func(sql string) string) {
	x.addWrapper(s.from, wrapper{to: s.to, rewrite: rewrite})
}

func fill(template, sql string) string { return strings.ReplaceAll(template, "@", sql) }

// addWrapper adds a wrapper around those that the expression has already.
func (x *translation) addWrapper(from int, w wrapper) {
	if from >= w.to {
		return
	}
	list := x.edits[from].wrappers
	at := len(list)
	for at > 0 && list[at-1].to > w.to {
		at--
	}
	x.edits[from].wrappers = slices.Insert(list, at, w)
}

// render returns the translation of these tokens. It is incomplete if x.tooLarge is set afterwards.
func (x *translation) render(s span) string { return x.renderWith(s, math.MaxInt, false) }

// renderName returns the name of the column that has this expression. It leaves out the conversions.
func (x *translation) renderName(s span) string { return x.renderWith(s, math.MaxInt, true) }

// renderWith uses only so many of the innermost wrappers of the first token.
func (x *translation) renderWith(s span, wrappers int, asName bool) string {
	var b strings.Builder
	for i := s.from; i < s.to && !x.tooLarge; i++ {
		if i > s.from && x.ts[i].Pos > x.ts[i-1].End && !(x.isRemoved(i) && x.isRemoved(i-1)) {
			b.WriteByte(' ')
		}
		e := x.edits[i]
		n := len(e.wrappers) - 1
		if i == s.from {
			n = min(n, wrappers-1)
		}
		for n >= 0 && (e.wrappers[n].to > s.to || asName && !e.wrappers[n].inName) {
			n--
		}
		switch {
		case n >= 0:
			w := e.wrappers[n]
			sql := w.rewrite(x.renderWith(span{i, w.to}, n, asName))
			x.rewritten += len(sql)
			x.tooLarge = x.tooLarge || len(sql) > sqltext.MaxStatement || x.rewritten > maxRewritten
			appendSQL(&b, sql)
			i = w.to - 1
		case e.replaced:
			appendSQL(&b, e.text)
		default:
			appendSQL(&b, x.ts[i].Text)
		}
	}
	if x.tooLarge {
		return ""
	}
	return b.String()
}

// appendSQL keeps two words apart that a quote or parenthesis separated before the translation.
func appendSQL(b *strings.Builder, sql string) {
	inWord := func(c byte) bool { return c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }
	if b.Len() > 0 && sql != "" && inWord(b.String()[b.Len()-1]) && inWord(sql[0]) {
		b.WriteByte(' ')
	}
	b.WriteString(sql)
}

package corrosiontest

import (
	"regexp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

var keywords = strings.Fields(`ADD ALTER ALWAYS AND AS ASC BETWEEN CASE CAST CHECK COLLATE COLUMN CONSTRAINT CREATE DEFAULT
	DESC ELSE END GENERATED IN INDEX IS KEY LIKE NOT NULL ON OR PRIMARY TABLE THEN UNIQUE WHEN WHERE WITHOUT`)

// reprint prints DDL as the agent does after parsing it: without comments, with keywords in upper
// case, and with a space between most tokens, as in "upper (v)" and "DEFAULT - 1".
//
// The agent has another version of SQLite, which gives a real other digits when it becomes text. So
// reprint also wraps the expression of each generated TEXT column. Clients do not see the wrapper.
func reprint(sql string) string {
	tokens := slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
	var out strings.Builder
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		if i > 0 && spaced(tokens[i-1], t) {
			out.WriteByte(' ')
		}
		if slices.ContainsFunc(keywords, t.Is) {
			t.Text = schema.Upper(t.Text)
		}
		out.WriteString(t.Text)
		if t.Is("(") && i > 1 && tokens[i-1].Is("AS") && tokens[i-2].Is("TEXT") {
			inside, end := sqltext.Inside(tokens, i)
			expr := reprint(sqltext.Text(inside))
			out.WriteString("/*<*/iif(typeof(" + expr + ") = 'real', printf('%!.14g', " + expr + "), /*>*/" + expr + "/*<*/)/*>*/")
			i = end - 1
		}
	}
	return out.String()
}

// wrapper matches what reprint puts around an expression.
var wrapper = regexp.MustCompile(`/\*<\*/.*?/\*>\*/`)

func spaced(a, b sqltext.Token) bool {
	operator := func(t sqltext.Token) bool { return t.Kind == sqltext.Other && strings.Contains("<>=!|-", t.Text) }
	if a.End == b.Pos && (operator(a) && operator(b) && !b.Is("-") || a.Is(".") || b.Is(".")) {
		return false
	}
	return !a.Is("(") && !b.Is(")") && !b.Is(",") && !b.Is(";")
}

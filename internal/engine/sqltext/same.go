package sqltext

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
)

// Same reports whether two texts of SQL differ only in their spelling: in white space, comments,
// the case of keywords and names, the quotes of names, and synonyms such as != and <>. String
// literals must be equal.
//
// SQLite reads a word in double quotes as a string if nothing has that name. So names must list
// the table and the columns that the texts may use, in lower case.
func Same(a, b string, names []string) bool {
	return a == b || slices.Equal(canonical(a, names), canonical(b, names))
}

// synonyms maps sequences of words to their standard form.
var synonyms = [...]struct{ from, to []string }{
	{[]string{"!", "="}, []string{"<", ">"}},
	{[]string{"=", "="}, []string{"="}},
	{[]string{"not", "null"}, []string{"notnull"}},
	{[]string{"is", "not", "distinct", "from"}, []string{"is"}},
	{[]string{"is", "distinct", "from"}, []string{"is", "not"}},
	{[]string{"generated", "always", "as"}, []string{"as"}},
	{[]string{"if", "not", "exists"}, nil},
}

// valueWords are the keywords that stand where a column could, and mean something else in quotes.
var valueWords = []string{"null", "current_time", "current_date", "current_timestamp"}

// beforeName are the tokens after which a quoted word is always a name.
var beforeName = []string{"COLLATE", "CONSTRAINT", "INDEX", "EXISTS", "AS", "."}

// canonical returns the tokens of sql in a spelling that is only good for comparisons.
func canonical(sql string, names []string) (out []string) {
	ts := slices.DeleteFunc(Lex(sql), func(t Token) bool { return t.Kind == Comment })
	ts = slices.Concat([]Token{{}}, ts, []Token{{}}) // so that every token has two neighbours
	for i := 1; i+1 < len(ts); i++ {
		out = append(out, canonicalWord(ts[i-1], ts[i], ts[i+1], names))
		for _, s := range synonyms {
			if at := len(out) - len(s.from); at >= 0 && slices.Equal(out[at:], s.from) {
				out = append(out[:at], s.to...)
			}
		}
	}
	return out
}

func canonicalWord(before, t, after Token, names []string) string {
	name := schema.Lower(t.Ident())
	switch {
	case t.Kind == String && t.Text[0] == '\'':
		return "'" + t.Ident()
	case before.Is("DEFAULT") && (t.Kind == Name || t.Kind == Word && name != "true" && name != "false" && !slices.Contains(valueWords, name)):
		return "'" + t.Ident()
	case t.Kind != Name:
		return schema.Lower(t.Text)
	case t.Text[0] == '"' && !slices.Contains(names, name) && !after.Is("(") && !slices.ContainsFunc(beforeName, before.Is):
		return "'" + t.Ident()
	case name == "" || digit(name[0]) || lexWord(name, 0) < len(name) || slices.Contains(valueWords, name):
		return `"` + name // it needs its quotes
	}
	return name
}

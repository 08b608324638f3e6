package sqltext

import "strings"

// At returns the token that begins at sql[i], which is no white space.
func At(sql string, i int) Token {
	t := lexOne(sql, i)
	t.Pos = i
	if t.Kind != Comment {
		t.Text = sql[i:t.End]
	}
	return t
}

// Verb returns the first keyword of a statement in upper case. For WITH, it returns the keyword
// that follows the tables. It is empty if the statement begins with no keyword.
func Verb(ts []Token) string {
	with := false
	for i := 0; i < len(ts); i++ {
		switch t := ts[i]; {
		case t.Kind == Comment:
		case !with && t.Kind != Word:
			return ""
		case !with && !t.Is("WITH"), t.Is("SELECT"), t.Is("VALUES"), t.Is("INSERT"), t.Is("REPLACE"), t.Is("UPDATE"), t.Is("DELETE"):
			return strings.ToUpper(t.Text)
		case t.Is("("):
			i = Closing(ts, i)
		default:
			with = true
		}
	}
	return ""
}

package shell

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// Split returns the complete statements of a text without their semicolons, and
// the rest after the last semicolon. It omits empty statements.
func Split(text string) (stmts []string, rest string) {
	from := 0
	for _, t := range sqltext.Lex(text) {
		if !t.Is(";") {
			continue
		}
		if stmt := text[from:t.Pos]; !empty(stmt) {
			stmts = append(stmts, strings.TrimSpace(stmt))
		}
		from = t.End
	}
	return stmts, text[from:]
}

// empty reports whether a text contains only comments. An unclosed comment may
// continue on the next line, so the text is not empty.
func empty(text string) bool {
	for _, t := range sqltext.Lex(text) {
		open := t.Kind == sqltext.Comment && strings.HasPrefix(text[t.Pos:], "/*") && !strings.HasSuffix(text[t.Pos:t.End], "*/")
		if t.Kind != sqltext.Comment || open {
			return false
		}
	}
	return true
}

// IsRead reports whether a statement looks like a read. The database decides:
// it refuses writes in Query and reads in Exec.
func IsRead(sql string) bool {
	depth, first := 0, ""
	for _, t := range sqltext.Lex(sql) {
		switch {
		case t.Kind == sqltext.Comment:
		case t.Is("("):
			depth++
			if first == "" {
				first = "(" // for example (SELECT 1), which is invalid; Query reports the error
			}
		case t.Is(")"):
			depth--
		case t.Kind != sqltext.Word || depth > 0:
		case first == "":
			if first = strings.ToUpper(t.Text); first != "WITH" {
				return isReadWord(first)
			}
		case t.Is("SELECT"), t.Is("VALUES"), t.Is("INSERT"), t.Is("REPLACE"), t.Is("UPDATE"), t.Is("DELETE"):
			return isReadWord(strings.ToUpper(t.Text)) // the statement after the tables of a WITH
		}
	}
	return true
}

func isReadWord(word string) bool {
	switch word {
	case "SELECT", "VALUES", "EXPLAIN", "PRAGMA":
		return true
	}
	return false
}

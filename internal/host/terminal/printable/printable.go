// Package printable makes text safe to show in a terminal. Names and values come from other
// processes, and must not move the cursor, disturb columns or look like other text.
package printable

import (
	"strconv"
	"strings"
	"unicode"
)

// Text escapes control characters and invisible characters as Go does, for example \n, \x1b
// and \u202e.
func Text(s string) string {
	if !strings.ContainsFunc(s, invisible) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if invisible(r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}

// Line joins the lines of s with semicolons, and escapes the rest like [Text].
func Line(s string) string { return Text(strings.ReplaceAll(s, "\n", "; ")) }

func invisible(r rune) bool {
	return unicode.IsControl(r) || r == '\u200b' || r == '\u200e' || r == '\u200f' || r == '\ufeff' ||
		r >= '\u2028' && r <= '\u202e' || r >= '\u2060' && r <= '\u2069'
}

// Clip returns the start of s as one line of valid UTF-8, of at most limit bytes. It is for text
// that is stored or sent on. Characters that do not print become one space, together with the
// spaces around them. The result shares no memory with s.
func Clip(s string, limit int) string {
	s = strings.ToValidUTF8(s[:min(len(s), 4*limit)], "?") // what is cut off here is mostly beyond the limit
	var parts []string
	for part := range strings.FieldsFuncSeq(s, func(r rune) bool { return !unicode.IsPrint(r) }) {
		if part = strings.TrimSpace(part); part != "" {
			parts = append(parts, part)
		}
	}
	s = strings.Join(parts, " ")
	return strings.Clone(strings.TrimSpace(strings.ToValidUTF8(s[:min(len(s), limit)], "")))
}

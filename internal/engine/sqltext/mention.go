package sqltext

import (
	"slices"
	"strings"
)

// Mentions reports whether sql contains name as an identifier, in any case. It
// may be the name of something else than the caller looks for.
func Mentions(sql, name string) bool {
	return slices.ContainsFunc(Lex(sql), func(t Token) bool {
		return (t.Kind == Word || t.Kind == Name) && strings.EqualFold(t.Ident(), name)
	})
}

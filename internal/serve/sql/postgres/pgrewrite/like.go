package pgrewrite

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// likeAsGlob replaces ~~ and !~~, as which postgres_fdw sends LIKE and NOT LIKE. They become GLOB,
// because SQLite's LIKE ignores case. Only a literal pattern before a parenthesis is translated.
func likeAsGlob(ts []Token) []Token {
	has := func(i int, words ...string) bool {
		return i+len(words) <= len(ts) && slices.EqualFunc(ts[i:i+len(words)], words, Token.Is)
	}
	out := make([]Token, 0, len(ts))
	for i := 0; i < len(ts); i++ {
		negated := has(i, "!~", "~")
		like := (negated || has(i, "~", "~")) && (has(i+3, ")") || has(i+3, "::", "text", ")")) && isText(ts[i+2])
		if !like || strings.HasSuffix(strings.ReplaceAll(ts[i+2].Ident(), `\\`, ""), `\`) {
			out = append(out, ts[i])
			continue
		}
		if negated {
			out = append(out, Token{Kind: sqltext.Word, Text: "NOT", Pos: ts[i].Pos + 1, End: ts[i].Pos})
		}
		pattern := ts[i+2]
		pattern.Text = quote(globPattern.Replace(pattern.Ident()))
		out = append(out, Token{Kind: sqltext.Word, Text: "GLOB", Pos: ts[i+1].Pos, End: ts[i+1].End}, pattern)
		i += 2
	}
	return out
}

var globPattern = strings.NewReplacer(`\\`, `\`, `\%`, "%", `\_`, "_", `\`, "", "%", "*", "_", "?", "*", "[*]", "?", "[?]", "[", "[[]")

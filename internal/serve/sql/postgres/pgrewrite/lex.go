// Package pgrewrite prepares a statement of a PostgreSQL client for SQLite. The statement must be in
// SQLite's dialect, except for what drivers write by themselves: $1, casts with ::, arrays for ANY
// and ALL, E” and dollar-quoted strings, and the schema public.
//
// What both dialects can write keeps PostgreSQL's meaning, or is refused. Strings and parameters are
// converted before the statement runs, so that SQLite can use its indexes. Other operands are
// converted by SQL that the package puts around them.
//
// Clients ask for the types of parameters and columns before a statement runs, and SQLite knows
// none. So the package infers them from the declared types of the tables. A wrong guess for a
// column costs an error, never a wrong value: see package pgvalue.
package pgrewrite

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Token is a token of a statement.
type Token = sqltext.Token

// operators have several characters. Each comes before its prefixes.
var operators = []string{"::", "<=", ">=", "<>", "!=", "==", "||", "->>", "->", "<<", ">>", "!~*", "!~", "~*"}

var dollarQuote = regexp.MustCompile(`^\$([A-Za-z_]\w*)?\$`)

// Lex splits SQL into tokens, without comments. Unlike [sqltext.Lex] it makes one token of an
// operator, and knows the brackets of arrays. The text of each string is in SQLite's syntax.
func Lex(sql string) ([]Token, error) {
	var out []Token
	for i := 0; i < len(sql); {
		if strings.IndexByte(" \t\n\r\f", sql[i]) >= 0 {
			i++
			continue
		}
		if len(out) == sqltext.MaxTokens {
			return nil, sqlstate.OverLimit.Errorf("%v", sqltext.ErrTokens)
		}
		t, err := lexOne(sql, i, out)
		if err != nil {
			return nil, err
		}
		if t.Kind != sqltext.Comment {
			out = append(out, t)
		}
		i = t.End
	}
	return out, nil
}

func lexOne(sql string, i int, before []Token) (Token, error) {
	rest := sql[i:]
	token := func(kind sqltext.Kind, text string, size int) (Token, error) {
		return Token{Kind: kind, Text: text, Pos: i, End: i + size}, nil
	}
	switch c := rest[0]; {
	case c == '[' && opensArray(before, i):
		return token(sqltext.Other, "[", 1)
	case (c == 'E' || c == 'e') && strings.HasPrefix(rest[1:], "'"):
		text, after, err := unescape(rest[2:])
		if err != nil {
			return Token{}, err
		}
		return token(sqltext.String, quote(text), len(rest)-len(after))
	case c == '$':
		if n := len(rest) - len(strings.TrimLeft(rest[1:], "0123456789")); n > 1 {
			return token(sqltext.Parameter, rest[:n], n)
		}
		if mark := dollarQuote.FindString(rest); mark != "" {
			text, _, ok := strings.Cut(rest[len(mark):], mark)
			if !ok {
				return Token{}, errOpenString
			}
			return token(sqltext.String, quote(text), 2*len(mark)+len(text))
		}
	case strings.IndexByte(":<>!=|-~", c) >= 0:
		for _, op := range operators {
			if strings.HasPrefix(rest, op) {
				return token(sqltext.Other, op, len(op))
			}
		}
	}
	return sqltext.At(sql, i), nil
}

// opensArray reports whether a bracket at pos belongs to an array. SQLite also quotes [names] so.
func opensArray(before []Token, pos int) bool {
	if len(before) == 0 {
		return false
	}
	last := before[len(before)-1]
	return last.Is("ARRAY") || last.End == pos && (isName(last) || last.Is(")") || last.Is("]"))
}

func isName(t Token) bool { return t.Kind == sqltext.Word || t.Kind == sqltext.Name }

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

var errOpenString = sqlstate.SyntaxError.Errorf("unterminated quoted string")

// unescape reads an escape string from after its first quote, and returns what follows it.
func unescape(s string) (text, after string, err error) {
	var b []byte
	for s != "" {
		switch {
		case strings.HasPrefix(s, "''"), strings.HasPrefix(s, `\'`):
			b, s = append(b, '\''), s[2:]
		case s[0] == '\'':
			return string(b), s[1:], nil
		case s[0] != '\\' || len(s) == 1:
			b, s = append(b, s[0]), s[1:]
		case !strings.ContainsRune("bfnrtxuU01234567", rune(s[1])):
			b, s = append(b, s[1]), s[2:]
		default:
			r, wide, tail, err := strconv.UnquoteChar(s, '\'')
			if err != nil || r == 0 {
				return "", "", sqlstate.SyntaxError.Errorf("a string has an invalid escape: %.6s", s)
			}
			if s = tail; wide {
				b = append(b, string(r)...)
			} else {
				b = append(b, byte(r))
			}
		}
	}
	return "", "", errOpenString
}

// Split returns the statements of a text, without the empty ones.
func Split(ts []Token) [][]Token {
	var out [][]Token
	from := 0
	for i := 0; i <= len(ts); i++ {
		if i == len(ts) || ts[i].Is(";") {
			if i > from {
				out = append(out, ts[from:i])
			}
			from = i + 1
		}
	}
	return out
}

package postgres

import (
	"cmp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// words are the remaining tokens of a command.
type words []pgrewrite.Token

// skip removes a phrase from the front, and reports whether it was there.
func (w *words) skip(phrase ...string) bool {
	if len(*w) < len(phrase) || !slices.EqualFunc((*w)[:len(phrase)], phrase, pgrewrite.Token.Is) {
		return false
	}
	*w = (*w)[len(phrase):]
	return true
}

// name removes a name from the front, which may have dots.
func (w *words) name() (name string) {
	for len(*w) > 0 {
		name, *w = name+strings.ToLower((*w)[0].Ident()), (*w)[1:]
		if !w.skip(".") {
			break
		}
		name += "."
	}
	return name
}

// value removes the rest, and returns it without quotes.
func (w *words) value() (value string) {
	var b strings.Builder
	for i, t := range *w {
		if i > 0 && t.Pos > (*w)[i-1].End {
			b.WriteByte(' ')
		}
		b.WriteString(t.Ident())
	}
	*w = nil
	return b.String()
}

// end returns an error if tokens are left.
func (w words) end() error {
	if len(w) > 0 {
		return sqlstate.SyntaxError.Errorf("near %.40q: syntax error", w[0].Text)
	}
	return nil
}

// unexpected returns the error for the next token, or for its absence.
func (w words) unexpected() error {
	return cmp.Or[error](w.end(), sqlstate.SyntaxError.Errorf("syntax error: the statement is incomplete"))
}

// identifier removes a name from the front. Only a name in quotes keeps its case.
func (w *words) identifier() (string, error) {
	if len(*w) == 0 || (*w)[0].Kind != sqltext.Word && (*w)[0].Kind != sqltext.Name || (*w)[0].Ident() == "" {
		return "", w.unexpected()
	}
	name := (*w)[0].Ident()
	if (*w)[0].Kind == sqltext.Word {
		name = strings.ToLower(name)
	}
	*w = (*w)[1:]
	return strings.Clone(name), nil // it may outlive the text of its statement
}

// lastIdentifier is identifier for a name that ends its command.
func (w *words) lastIdentifier() (string, error) {
	name, err := w.identifier()
	return name, cmp.Or(err, w.end())
}

// identifiers removes one or more names from the front, with a separator between them.
func (w *words) identifiers(separator string) (names []string, err error) {
	for len(names) == 0 || w.skip(separator) {
		name, err := w.identifier()
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}

// group removes a pair of parentheses from the front, and returns what is between them.
func (w *words) group() (inside words, ok bool) {
	if len(*w) == 0 || !(*w)[0].Is("(") {
		return nil, false
	}
	end := sqltext.Closing(*w, 0)
	if end >= len(*w) || !(*w)[end].Is(")") {
		return nil, false
	}
	inside = (*w)[1:end]
	*w = (*w)[end+1:]
	return inside, true
}

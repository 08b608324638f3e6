package mergedsql

import (
	"crypto/rand"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

const (
	maxInlined = 256    // bytes of a text that replaces a parameter
	maxListed  = 20_000 // values, after which further lists stay as they are
)

// probe is a statement, rewritten so that SQLite shows its constants to a virtual table. SQLite
// plans the probe, but never runs it. There are four changes:
//
//   - A parameter that is compared becomes a literal.
//   - IN with a list of constants becomes = with a blob that stands for the list.
//   - A CAST that may convert its operand is hidden. SQLite shows CAST('1e3' AS INTEGER) as 1000,
//     but computes it as 1.
//   - NULLS FIRST and NULLS LAST are left out, because SQLite would then hide the order and the limit.
type probe struct {
	sql   string
	lists map[string][]record.Value // by the blob that stands for each
	words map[string]int            // how often sql has each word, in upper case

	listed int // values in all lists
	tokens []sqltext.Token
	args   map[int]record.Value // by the parameter's position in the text
}

func newProbe(sql string, args []record.Value) *probe {
	p := &probe{lists: map[string][]record.Value{}, words: map[string]int{}, args: map[int]record.Value{}}
	p.tokens = slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
	sqltext.EachParameter(p.tokens, func(at sqltext.Token, number int, _ string) {
		if number <= len(args) {
			p.args[at.Pos] = args[number-1]
		}
	})
	var b strings.Builder
	copied := 0
	for i := 0; i < len(p.tokens); i++ {
		t := p.tokens[i]
		if t.Kind == sqltext.Word || t.Kind == sqltext.Name {
			p.words[schema.Upper(t.Ident())]++
		}
		if text, next := p.rewrite(i); next > i {
			b.WriteString(sql[copied:t.Pos] + text)
			i = next - 1
			copied = p.tokens[i].End
		}
	}
	p.sql = b.String() + sql[copied:]
	return p
}

// rewrite returns a replacement for the tokens from i up to next. Next is 0 for none.
func (p *probe) rewrite(i int) (text string, next int) {
	switch {
	case p.has(i, "IN", "(") && !p.has(i-1, "NOT") && p.listed < maxListed:
		if values, next := p.list(i + 2); next > 0 {
			name := rand.Text()
			p.lists[name] = values
			p.listed += len(values)
			return " = " + schema.Literal(record.Of([]byte(name))) + " ", next
		}
	case p.has(i, "NULLS", "FIRST"), p.has(i, "NULLS", "LAST"):
		return "", i + 2
	case p.has(i, "CAST", "("):
		if v, next := p.constant(i); next > 0 {
			return "CAST(" + schema.Literal(v) + " AS " + p.tokens[next-2].Text + ")", next
		}
		return "CAST(0 + ", i + 2
	case p.tokens[i].Kind == sqltext.Parameter && p.compared(i):
		if v, next := p.constant(i); next > 0 {
			return "(" + schema.Literal(v) + ")", next
		}
	}
	return "", 0
}

// nulls returns, for each term of the statement's ORDER BY, its NULLS FIRST or NULLS LAST, or an
// empty text. A comma inside of a term adds an entry.
func (p *probe) nulls() (terms []string) {
	for i := range p.tokens {
		switch {
		case p.has(i, "ORDER", "BY"):
			terms = []string{""}
		case terms == nil:
		case p.has(i, "LIMIT"):
			return terms
		case p.has(i, ","):
			terms = append(terms, "")
		case p.has(i, "NULLS", "FIRST"), p.has(i, "NULLS", "LAST"):
			terms[len(terms)-1] = "NULLS " + p.tokens[i+1].Text
		}
	}
	return terms
}

// has reports whether the tokens from i on are these words or characters.
func (p *probe) has(i int, words ...string) bool {
	return i >= 0 && i+len(words) <= len(p.tokens) && slices.EqualFunc(p.tokens[i:i+len(words)], words, sqltext.Token.Is)
}

// skip returns the token after sql if the tokens from i on spell it, and 0 otherwise.
func (p *probe) skip(i int, sql string) int {
	for _, t := range sqltext.Lex(sql) {
		if i >= len(p.tokens) || p.tokens[i].Text != t.Text {
			return 0
		}
		i++
	}
	return i
}

// compared reports whether the token at i is an operand of a comparison or of LIMIT. Elsewhere a
// literal may mean something else than a parameter, as in ORDER BY 1.
func (p *probe) compared(i int) bool {
	before := func(word string) bool { return p.has(i-1, word) }
	beside := func(word string) bool { return before(word) || p.has(i+1, word) }
	return slices.ContainsFunc([]string{"=", "<", ">"}, beside) ||
		slices.ContainsFunc([]string{"LIKE", "GLOB", "BETWEEN", "LIMIT", "OFFSET"}, before) ||
		before("AND") && p.has(i-3, "BETWEEN")
}

// constant returns the integer or text at i: a literal or a parameter, perhaps cast to its own type.
func (p *probe) constant(i int) (v record.Value, next int) {
	if !p.has(i, "CAST", "(") {
		return p.operand(i)
	}
	v, next = p.operand(i + 2)
	if v.Type == record.Text && p.has(next, "AS", "TEXT", ")") || v.Type == record.Integer && p.has(next, "AS", "INTEGER", ")") {
		return v, next + 3
	}
	return record.Value{}, 0
}

func (p *probe) operand(i int) (v record.Value, next int) {
	if i >= len(p.tokens) {
		return record.Value{}, 0
	}
	v = p.value(p.tokens[i])
	if v.Type == record.Integer || v.Type == record.Text && len(v.Data) <= maxInlined && !strings.Contains(v.Data, "\x00") {
		return v, i + 1
	}
	return record.Value{}, 0
}

// value returns the value of a parameter, or of a literal text or integer. Other tokens give NULL.
func (p *probe) value(t sqltext.Token) record.Value {
	switch {
	case t.Kind == sqltext.Parameter:
		return p.args[t.Pos]
	case t.Kind == sqltext.String && t.Text[0] == '\'':
		return record.Of(t.Ident())
	case t.Kind == sqltext.Number:
		if n, err := strconv.ParseInt(t.Text, 10, 64); err == nil {
			return record.Int(n)
		}
	}
	return record.Value{}
}

// list returns the constants of an IN, which begin at i, and the token after their parenthesis.
func (p *probe) list(i int) (values []record.Value, next int) {
	if at := p.skip(i, sqltext.ElementsBefore); at > 0 {
		if next = p.skip(at+1, sqltext.ElementsAfter+")"); next > 0 {
			values = plainTexts(p.value(p.tokens[at]))
		}
		if values != nil {
			return values, next
		}
	}
	for {
		v, next := p.constant(i)
		values = append(values, v)
		switch {
		case next > 0 && p.has(next, ")"):
			return values, next + 1
		case next == 0 || !p.has(next, ","):
			return nil, 0
		}
		i = next + 1
	}
}

// plainTexts returns the elements of a JSON list of texts, if Go and SQLite surely decode it alike.
func plainTexts(list record.Value) (values []record.Value) {
	const maxList = 64 << 10
	var texts []*string
	unusual := func(r rune) bool { return r == '\\' || r == '\uFFFD' }
	if list.Type != record.Text || len(list.Data) > maxList || strings.ContainsFunc(list.Data, unusual) {
		return nil
	}
	if json.Unmarshal([]byte(list.Data), &texts) != nil || slices.Contains(texts, nil) {
		return nil
	}
	for _, text := range texts {
		values = append(values, record.Of(*text))
	}
	return values
}

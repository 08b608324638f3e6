// Package pgselect translates a SELECT from PostgreSQL's dialect into SQLite's. It knows the part of
// the dialect in which tools ask about the catalog, and refuses the rest.
//
// The translation resolves every name, and gives every expression a [Kind]. So none of the client's
// names reaches SQLite, and the result knows its booleans and arrays, which SQLite lacks.
//
// The translated statement calls these functions, which the caller provides:
//
//	convert(value, from, to)  casts a value from one Kind to another
//	generate_series(a, b)     is the array of the integers from a to b
//	joined(…)                 is true; it is called for each row of a join, and may end the statement
package pgselect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// Kind is a class of PostgreSQL's types. An array has the kind of its elements and "[]"; its value is JSON.
type Kind string

// The kinds.
const (
	Untyped   Kind = ""     // a string, a parameter or NULL: it takes the kind that its place needs
	Void      Kind = "void" // a column of an empty relation, or what is computed from one
	Bool      Kind = "bool"
	Int       Kind = "int"
	Real      Kind = "real"
	Text      Kind = "text"
	Vector    Kind = "vector"   // an array of integers that begins at 0, and prints as 1 2 3
	Class     Kind = "regclass" // this and the next two are OIDs that print as names
	Type      Kind = "regtype"
	Namespace Kind = "regnamespace"
)

// Element returns the kind of the elements of an array; false if k is no array.
func (k Kind) Element() (Kind, bool) {
	if k == Vector {
		return Int, true
	}
	element, ok := strings.CutSuffix(string(k), "[]")
	return Kind(element), ok
}

// Expr is a translated expression.
type Expr struct {
	SQL       string
	Kind      Kind
	Name      string // of the column that it would make
	parameter int    // n if the expression is $n
}

// Relation is a table or a view. One with neither SQL nor View is always empty, and has any column.
type Relation struct {
	View    string // a SELECT in PostgreSQL's dialect
	SQL     string // a table or a subquery of SQLite, whose columns are named c1, c2 and so on
	Columns []Expr // of SQL
}

// Function is a function of PostgreSQL.
type Function struct {
	Result Kind   // Untyped means that of the arguments, and "[]" an array of them
	Takes  []Kind // the arguments are cast to these; the last one repeats
	SQL    string // $1 to $3 stand for an argument, $* for all
}

// Catalog has what a statement can name.
type Catalog interface {
	Relation(schema, name string) (Relation, bool)
	Function(name string) (Function, bool)
}

// Statement is a translated SELECT.
type Statement struct {
	SQL        string
	Columns    []Expr
	Parameters []Kind
}

// Translate translates one SELECT, with args in place of $1, $2 and so on. Its errors are of type *sqlstate.Error.
func Translate(c Catalog, sql string, args []record.Value) (s Statement, err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *sqlstate.Error:
			err = r
		default:
			panic(r)
		}
	}()
	p := &parser{catalog: c, args: args, parameters: make([]Kind, len(args))}
	r := p.statement(sql)
	return Statement{r.SQL, r.Columns, p.parameters}, nil
}

// The limits of a statement. A template may repeat its argument, so nested calls grow exponentially.
const (
	maxDepth   = 100
	maxTokens  = 20_000
	maxWritten = 8 << 20 // bytes, over all steps of the translation
	maxColumns = 1000
	maxSources = 60
)

// parser reads tokens and returns SQL. Its methods panic with a *sqlstate.Error, which Translate recovers.
type parser struct {
	catalog    Catalog
	args       []record.Value
	parameters []Kind

	rest  []pgrewrite.Token
	scope *scope

	depth, written, aliases int
}

// statement translates a text that sees no name of the statement around it.
func (p *parser) statement(sql string) Relation {
	tokens, err := pgrewrite.Lex(sql)
	if err != nil {
		panic(err)
	}
	if len(tokens) > maxTokens {
		panic(sqlstate.OverLimit.Errorf("the statement has more than %d tokens, which is the system catalog's limit", maxTokens))
	}
	rest, outer := p.rest, p.scope
	p.rest, p.scope = tokens, nil
	r := p.query()
	for p.take(";") {
	}
	if len(p.rest) > 0 {
		p.unexpected()
	}
	p.rest, p.scope = rest, outer
	return r
}

// nest counts one level of recursion, until its result is called.
func (p *parser) nest() func() {
	if p.depth++; p.depth > maxDepth {
		panic(sqlstate.OverLimit.Errorf("the statement is nested more than %d levels deep", maxDepth))
	}
	return func() { p.depth-- }
}

// write is Sprintf within the limit.
func (p *parser) write(format string, args ...any) string {
	sql := fmt.Sprintf(format, args...)
	p.spend(len(sql))
	return sql
}

func (p *parser) spend(bytes int) {
	if p.written += bytes; p.written > maxWritten {
		panic(sqlstate.OverLimit.Errorf("the statement is too long for the system catalog"))
	}
}

// sees reports whether the next tokens are these keywords or characters.
func (p *parser) sees(words ...string) bool {
	return len(words) <= len(p.rest) && slices.EqualFunc(p.rest[:len(words)], words, pgrewrite.Token.Is)
}

// take skips the next tokens if they are these.
func (p *parser) take(words ...string) bool {
	if !p.sees(words...) {
		return false
	}
	p.rest = p.rest[len(words):]
	return true
}

// takeOne skips the next token if it is one of these, and returns which; else "".
func (p *parser) takeOne(words ...string) string {
	for _, w := range words {
		if p.take(w) {
			return w
		}
	}
	return ""
}

func (p *parser) want(words ...string) {
	if !p.take(words...) {
		p.unexpected()
	}
}

func (p *parser) peek() pgrewrite.Token {
	if len(p.rest) == 0 {
		return pgrewrite.Token{Kind: sqltext.Other}
	}
	return p.rest[0]
}

func (p *parser) next() pgrewrite.Token {
	if len(p.rest) == 0 {
		p.unexpected()
	}
	t := p.rest[0]
	p.rest = p.rest[1:]
	return t
}

func (p *parser) unexpected() {
	if len(p.rest) == 0 {
		panic(sqlstate.SyntaxError.Errorf("the statement ends too early"))
	}
	panic(sqlstate.NotSupported.Errorf("the system catalog cannot parse the statement at %.40q", sqltext.Text(p.rest[:min(len(p.rest), 6)])))
}

// name reads an identifier. One without quotes is in lower case.
func (p *parser) name() string {
	switch p.peek().Kind {
	case sqltext.Word:
		return schema.Lower(p.next().Text)
	case sqltext.Name:
	default:
		p.unexpected()
	}
	return p.next().Ident()
}

// path reads a name, and returns it with the one before its last dot.
func (p *parser) path() (qualifier, name string) {
	for name = p.name(); !p.sees(".", "*") && p.take("."); {
		qualifier, name = name, p.name()
	}
	return qualifier, name
}

// list reads items with commas between them.
func list[T any](p *parser, item func() T) []T {
	out := []T{item()}
	for p.take(",") {
		out = append(out, item())
	}
	return out
}

// join returns the SQL of a list.
func join(es []Expr) string {
	parts := make([]string, len(es))
	for i, e := range es {
		parts[i] = e.SQL
	}
	return strings.Join(parts, ", ")
}

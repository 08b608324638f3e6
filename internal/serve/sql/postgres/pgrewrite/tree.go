package pgrewrite

import (
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// tree is the tokens of a statement with their nesting. A group is in parentheses, in brackets, or
// between CASE and END.
type tree struct {
	ts     []Token
	match  []int // the other end of a group; for other tokens their own index
	parent []int // the start of the group that a token is in; -1 for none
	commas []int // how many commas of its group come before a token
	clause []int // the last keyword before a token that begins a clause in its group; -1 for none
	starts []int // the start of the operand that ends with a token; the next index for none
	ends   []int // the end of the operand that starts with a token; its own index for none
}

// span is the tokens from one index up to another.
type span struct{ from, to int }

const (
	maxDepth = 200 // of groups
	maxChain = 50  // operands of an expression that one look for its start or end passes
)

func parse(ts []Token) (*tree, error) {
	t := &tree{ts: ts, match: make([]int, len(ts)), parent: make([]int, len(ts)), commas: make([]int, len(ts))}
	open, commas := []int{-1}, []int{0}
	for i, token := range ts {
		top := len(open) - 1
		start := t.at(open[top])
		t.match[i], t.parent[i], t.commas[i] = i, open[top], commas[top]
		switch {
		case token.Is("("), token.Is("["), token.Is("CASE"):
			if top == maxDepth {
				return nil, sqlstate.OverLimit.Errorf("the statement is nested more than %d levels deep", maxDepth)
			}
			open, commas = append(open, i), append(commas, 0)
		case token.Is(")") && start.Is("("), token.Is("]") && start.Is("["), token.Is("END") && start.Is("CASE") && !t.at(i-1).Is("."):
			t.match[i], t.match[open[top]], t.parent[i] = open[top], i, open[top-1]
			open, commas = open[:top], commas[:top]
		case token.Is(","):
			commas[top]++
		}
	}
	if len(open) > 1 {
		return nil, sqlstate.SyntaxError.Errorf("%q is not closed", ts[open[len(open)-1]].Text)
	}
	t.findClauses()
	t.findOperands()
	return t, nil
}

func (t *tree) findClauses() {
	t.clause = make([]int, len(t.ts))
	for i := range t.ts {
		switch {
		case t.match[i] < i:
			t.clause[i] = t.clause[t.match[i]]
		case t.parent[i] == i-1:
			t.clause[i] = -1
		case t.is(i-1, "SELECT", "SET", "ON", "WHERE", "HAVING", "BY", "RETURNING"), BeginsFrom(t.ts, i-1):
			t.clause[i] = i - 1
		default:
			t.clause[i] = t.clause[i-1]
		}
	}
}

// at returns the token at i; outside of the statement, one that is nothing.
func (t *tree) at(i int) Token {
	if i < 0 || i >= len(t.ts) {
		return Token{Kind: sqltext.Comment}
	}
	return t.ts[i]
}

// is reports whether the token at i is one of these words or operators.
func (t *tree) is(i int, words ...string) bool {
	if i < 0 || i >= len(t.ts) {
		return false
	}
	token := &t.ts[i]
	if token.Kind != sqltext.Word && token.Kind != sqltext.Other {
		return false
	}
	for _, word := range words {
		if len(word) == len(token.Text) && word[0]|' ' == token.Text[0]|' ' && token.Is(word) { // the cheap tests come first
			return true
		}
	}
	return false
}

// name returns the name at i in lower case; empty if the token is no name.
func (t *tree) name(i int) string {
	if token := t.at(i); token.Kind == sqltext.Name || token.Kind == sqltext.Word && !keywords[schema.Lower(token.Text)] {
		return schema.Lower(token.Ident())
	}
	return ""
}

// keywords are those that can stand next to an expression.
var keywords = setOf("all and as between by case collate conflict cross distinct else end escape except exists filter from full glob " +
	"group having in inner intersect into is isnull join left like limit natural not notnull offset on or order over regexp " +
	"returning right select set then union using values when where window")

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

// find returns the first of these words in s outside of groups; -1 if there is none.
func (t *tree) find(s span, words ...string) int {
	for i := s.from; i < s.to; i = max(i, t.match[i]) + 1 {
		if t.is(i, words...) {
			return i
		}
	}
	return -1
}

// split splits s at these words outside of groups.
func (t *tree) split(s span, words ...string) (parts []span) {
	for {
		at := t.find(s, words...)
		if at < 0 {
			return append(parts, s)
		}
		parts, s.from = append(parts, span{s.from, at}), at+1
	}
}

// inside returns the content of the group that starts at i.
func (t *tree) inside(i int) span { return span{i + 1, t.match[i]} }

// groupOf returns the content of the group that the token at i is in, or else the whole statement.
func (t *tree) groupOf(i int) span {
	if t.parent[i] < 0 {
		return span{0, len(t.ts)}
	}
	return t.inside(t.parent[i])
}

func (t *tree) beginsSelect(i int) bool { return t.is(i, "SELECT", "WITH", "VALUES") }

// quantifies reports whether the token at i is the keyword of = ANY (…) or <> ALL (…).
func (t *tree) quantifies(i int) bool {
	return t.is(i+1, "(") && (t.is(i, "ANY", "SOME") && t.is(i-1, "=", "==") || t.is(i, "ALL") && t.is(i-1, "<>", "!="))
}

// target returns the index of the table that a statement writes; -1 if it writes none.
func (t *tree) target() int {
	all := span{0, len(t.ts)}
	at := -1
	switch sqltext.Verb(t.ts) {
	case "INSERT", "REPLACE":
		at = t.find(all, "INTO")
	case "DELETE":
		at = t.find(all, "FROM")
	case "UPDATE":
		if at = t.find(all, "UPDATE"); t.is(at+1, "OR") {
			at += 2
		}
	}
	if t.is(at+2, ".") {
		at += 2
	}
	if at < 0 || t.name(at+1) == "" {
		return -1
	}
	return at + 1
}

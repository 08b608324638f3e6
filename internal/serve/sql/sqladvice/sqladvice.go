// Package sqladvice finds the places where SQLite's meaning of a statement is probably not the
// user's: a number compared with text, times of different formats, and an unknown name in double
// quotes. The PostgreSQL port refuses or converts these. The command line and HTTP keep SQLite's
// meaning, and add the warnings of this package.
//
// Advice may cost three small SELECTs, but only for a statement that has such a comparison or a quoted
// name. If one of them fails, its advice is left out.
package sqladvice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// maxWarnings limits the warnings about the comparisons of one statement.
const maxWarnings = 5

// Statement is one statement in SQLite's dialect.
type Statement struct {
	SQL    string
	Args   sqlvalue.Row
	Merged bool // it runs once, over the rows of all regions
}

// RouterRequest returns the request for a Reader's statement, given the end of the user's answer. It asks
// only the regions that have answered, so that advice never waits for a dead one.
func (s Statement) RouterRequest(end *routerv1.QueryEnd) *routerv1.QueryRequest {
	req := &routerv1.QueryRequest{Sql: s.SQL, Args: sqlvalue.ToRow(s.Args).GetValues(), Merged: s.Merged, Policy: routerv1.Policy_POLICY_ANY}
	answered := &routerv1.Regions{}
	for _, part := range coverage.FromProtos(end.GetCoverage()) {
		if part.State == coverage.Live || part.State == coverage.Stale {
			answered.Regions = append(answered.Regions, string(part.Region))
		}
	}
	if answered.Regions != nil {
		req.Where = &routerv1.QueryRequest_Regions{Regions: answered}
		req.Policy = routerv1.Policy_POLICY_ALL
	}
	return req
}

// Reader runs a SELECT where the user's statement runs, and returns its rows.
type Reader func(context.Context, Statement) ([]sqlvalue.Row, error)

// Warnings returns the warnings about a statement. Each is one line with cause and remedy.
func Warnings(ctx context.Context, s Statement, read Reader) []string {
	tokens, err := pgrewrite.Lex(s.SQL)
	statements := pgrewrite.Split(tokens)
	if err != nil || len(statements) != 1 {
		return nil
	}
	return slices.Concat(aboutNames(ctx, s, statements[0], read), aboutComparisons(ctx, s, statements[0], read))
}

// aboutNames lets SQLite prepare a SELECT again, with quotes that can only mean a name.
func aboutNames(ctx context.Context, s Statement, tokens []pgrewrite.Token, read Reader) []string {
	if verb := sqltext.Verb(tokens); verb != "SELECT" && verb != "VALUES" {
		return nil
	}
	var strict strings.Builder
	var names []string
	copied := tokens[0].Pos
	for i, t := range tokens {
		if mayBeText(tokens, i) {
			strict.WriteString(s.SQL[copied:t.Pos] + " " + pgrewrite.Backquote(t.Ident()) + " ")
			names = append(names, t.Ident())
			copied = t.End
		}
	}
	if names == nil {
		return nil
	}
	s.SQL = "SELECT * FROM (" + strict.String() + s.SQL[copied:tokens[len(tokens)-1].End] + ") LIMIT 0"
	_, err := read(ctx, s)
	if err == nil {
		return nil
	}
	_, unknown, found := strings.Cut(err.Error(), "no such column: ")
	if !found || !slices.Contains(names, unknown) {
		return nil
	}
	return []string{fmt.Sprintf("%.60q is not a column, so SQLite reads it as text. Correct the name, or put text in single quotes.", unknown)}
}

// mayBeText reports whether the token at i is in double quotes, at a place where a string may stand.
func mayBeText(tokens []pgrewrite.Token, i int) bool {
	is := func(i int, words ...string) bool {
		return i >= 0 && i < len(tokens) && slices.ContainsFunc(words, tokens[i].Is)
	}
	return tokens[i].Kind == sqltext.Name && tokens[i].Text[0] == '"' && !is(i-1, ".", "AS", "JOIN") && !is(i+1, ".", "(")
}

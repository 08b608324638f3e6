// Package sqlshape tells from the text of a SELECT whether running it in each region can give
// another answer than one database would. The command line then suggests a merged query.
package sqlshape

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
)

// Caveat tells a user what an answer for each region means.
const Caveat = "each region ran this statement on its own rows, so totals, joins, order and limits are per region"

var (
	clauses    = strings.Fields("GROUP ORDER LIMIT JOIN OVER UNION INTERSECT EXCEPT")
	aggregates = strings.Fields(`count sum total avg min max group_concat string_agg
		json_group_array json_group_object jsonb_group_array jsonb_group_object`)
)

// CombinesRows reports whether a statement aggregates, joins, sorts or limits rows of tables, or has
// a subquery. If not, the regions' answers together are the answer of one database. It is false for
// statements about the schema, which cannot be merged.
func CombinesRows(sql string) bool {
	tokens := slices.DeleteFunc(sqltext.Lex(sql), func(t sqltext.Token) bool { return t.Kind == sqltext.Comment })
	if sqltext.Verb(tokens) != "SELECT" || slices.ContainsFunc(tokens, namesSchema) {
		return false
	}
	inFrom := false
	for i := 1; i < len(tokens); i++ {
		before := tokens[i-1]
		switch t := tokens[i]; {
		case slices.ContainsFunc(clauses, t.Is), t.Is("SELECT"),
			t.Is("DISTINCT") && before.Is("SELECT"),
			t.Is("(") && slices.ContainsFunc(aggregates, before.Is),
			!t.Is("(") && before.Is("IN"),
			t.Is(",") && inFrom:
			return true
		case t.Is("FROM") && !before.Is("DISTINCT"):
			inFrom = true
		case t.Is("WHERE"):
			inFrom = false
		}
	}
	return false
}

func namesSchema(t sqltext.Token) bool {
	return t.Is("sqlite_schema") || t.Is("sqlite_master") || strings.HasPrefix(strings.ToLower(t.Text), "pragma_")
}

package sqladvice

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/sqltext"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgrewrite"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// aboutComparisons warns of comparisons whose constant does not fit the other side.
func aboutComparisons(ctx context.Context, s Statement, tokens []pgrewrite.Token, read Reader) (warnings []string) {
	tokens = withArguments(tokens, s.Args)
	if !slices.ContainsFunc(pgrewrite.Comparisons(s.SQL, tokens, nil), isDoubtful) {
		return nil
	}
	comparisons := pgrewrite.Comparisons(s.SQL, tokens, readTypes(ctx, tokens, read))
	comparisons = slices.DeleteFunc(comparisons, func(c pgrewrite.Comparison) bool { return !isDoubtful(c) })
	samples := readSamples(ctx, comparisons, read)
	for _, c := range comparisons {
		text := aboutNumber(c)
		if c.Type.IsTime() {
			text = aboutTime(c, samples[column{c.Table, c.Column}])
		}
		if text != "" && !slices.Contains(warnings, text) && len(warnings) < maxWarnings {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// withArguments returns the tokens with literals in place of the parameters that are texts or integers.
func withArguments(tokens []pgrewrite.Token, args sqlvalue.Row) []pgrewrite.Token {
	values := map[int]record.Value{} // by position
	sqltext.EachParameter(tokens, func(at sqltext.Token, number int, _ string) {
		if number <= len(args) {
			values[at.Pos] = args[number-1]
		}
	})
	tokens = slices.Clone(tokens)
	kinds := map[record.Type]sqltext.Kind{record.Text: sqltext.String, record.Integer: sqltext.Number}
	for i, t := range tokens {
		if kind, ok := kinds[values[t.Pos].Type]; ok {
			tokens[i].Kind = kind
			tokens[i].Text = pgvalue.Literal(values[t.Pos])
		}
	}
	return tokens
}

// isDoubtful reports whether a comparison may need a warning, whatever the type of its expression is.
func isDoubtful(c pgrewrite.Comparison) bool {
	if _, isTime := formatOf(c.Constant); isTime {
		return true
	}
	text := strings.TrimSpace(c.Constant.Data)
	if !c.Ordered || text == "" {
		return false
	}
	_, err := pgvalue.FromText(pgvalue.Numeric, text)
	return err != nil
}

// aboutNumber returns the warning for a doubtful comparison of a number with text, or "".
func aboutNumber(c pgrewrite.Comparison) string {
	if !c.Type.IsNumber() || c.Constant.Type != record.Text {
		return ""
	}
	const cause = "%.60s is a number, but is compared with %s. In SQLite, every number is less than every text. %s"
	if _, isTime := formatOf(c.Constant); isTime {
		return fmt.Sprintf(cause, oneLine(c.Expression), "a time as text", pgvalue.ErrTimeForInteger.Hint)
	}
	return fmt.Sprintf(cause, oneLine(c.Expression), "text", "Give a number. If the column holds text, compare CAST(… AS TEXT).")
}

func oneLine(sql string) string { return strings.Join(strings.Fields(sql), " ") }

const typesSQL = `SELECT lower(t.name), lower(c.name), c.type FROM sqlite_schema AS t, pragma_table_xinfo(t.name) AS c
WHERE t.type IN ('table', 'view') AND lower(t.name) IN (SELECT value FROM json_each(?))`

// readTypes returns the declared types of a statement's tables. If regions differ, the first counts.
func readTypes(ctx context.Context, tokens []pgrewrite.Token, read Reader) pgrewrite.Schema {
	var names []string
	for _, t := range tokens {
		if t.Kind == sqltext.Word || t.Kind == sqltext.Name {
			names = append(names, schema.Lower(t.Ident()))
		}
	}
	slices.Sort(names)
	list, _ := json.Marshal(slices.Compact(names)) // strings always encode
	rows, _ := read(ctx, Statement{SQL: typesSQL, Args: sqlvalue.Row{record.Of(string(list))}})
	tables := pgrewrite.Schema{}
	seen := map[column]bool{}
	for _, row := range rows {
		if len(row) != 3 {
			continue
		}
		if c := (column{row[0].Data, row[1].Data}); !seen[c] {
			seen[c] = true
			tables[c.table] = append(tables[c.table], pgvalue.Column{Name: c.name, Type: pgvalue.OfColumn(row[2].Data)})
		}
	}
	return tables
}

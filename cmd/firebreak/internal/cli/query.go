package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/ops/data/query"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlshape"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

func queryCommand(e *env) *cobra.Command {
	var cfg query.Config
	c := e.withTargetFlags(&cobra.Command{
		Use:   "query SQL",
		Short: "Run a read-only SELECT in all or some regions, or on one node",
		Long: `Run one read-only SELECT. By default, a router queries every region. --region
queries one region, and --app the regions that run an app. With --node or
--socket, only that region node answers.

With --merged, the fleet answers like one database: each table has the rows of
all regions, and the statement may name their column 'region'. Without it, each
region runs the statement on its own rows, and --reduce can combine the results.
That moves fewer rows, so it also suits tables that are too large to merge.

Rows that arrive are always printed. Exits with 4 if rows may be missing,
because some region did not give a complete, current answer. With --policy any
or quorum, it exits with 4 only if too few regions gave such an answer.`,
		Annotations: jsonhelp.Section(queryJSON, coverageJSON, queryLinesJSON),
		Example: `  firebreak query --merged "SELECT app, count(*) FROM fleet_current GROUP BY app"
  firebreak query "SELECT app, count(*) AS n FROM fleet_current GROUP BY app" \
    --reduce "SELECT app, sum(n) AS machines FROM rows GROUP BY app ORDER BY machines DESC"
  firebreak query "SELECT worker, state FROM fleet_machines WHERE id = ?" --arg m-7 --region iad`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(c *cobra.Command, args []string) error {
			cfg.SQL = args[0]
			answer, err := query.Run(c.Context(), e.client, cfg)
			if err != nil && !cfg.Merged && !e.client.HasNode() && strings.HasSuffix(err.Error(), "query: no such column: region") {
				return fmt.Errorf("%w: to name the region in a statement, add --merged", err)
			}
			if err != nil {
				return err
			}
			if err := printQuery(&e.printer, answer); err != nil {
				return err
			}
			if !cfg.Merged && cfg.Reduce == "" && len(answer.Coverage) > 1 && sqlshape.CombinesRows(cfg.SQL) && e.forPeople() {
				e.note("%s: for one answer over all regions, add --merged", sqlshape.Caveat)
			}
			return nil
		},
	}, aRouter|aNode)
	f := c.Flags()
	f.StringVar(&cfg.Region, "region", "", "query only this region")
	f.StringVar(&cfg.App, "app", "", "query the regions where this app may run")
	f.StringArrayVar(&cfg.Args, "arg", nil, `value for a "?" placeholder, repeated in order: a number, null, {"blob":"hex"}, "quoted text" or text`)
	f.StringVar(&cfg.Policy, "policy", "all", "which regions must answer: all, any or quorum")
	f.Uint32Var(&cfg.Quorum, "quorum", 0, "number of regions that must answer with --policy quorum")
	f.Uint64Var(&cfg.MaxRows, "max-rows", 0, "maximum number of rows per region, or of a merged result; 0 means the server's own limit")
	f.StringVar(&cfg.Reduce, "reduce", "", `SELECT that combines the results of all regions, which it reads from the table "rows"`)
	f.BoolVar(&cfg.Merged, "merged", false, "run the statement once, over the rows of all regions")
	c.MarkFlagsMutuallyExclusive("merged", "reduce")
	c.MarkFlagsMutuallyExclusive("region", "app")
	cmdflag.Offer(c, "policy", "all", "any", "quorum")
	return c
}

// printQuery prints what has arrived of an answer, and returns the error for its exit code.
func printQuery(p *printer, a query.Answer) error {
	err := p.printList(a, queryLines(a), func() error { return p.values(queryTable(a)) })
	if err != nil {
		return err
	}
	p.warnUncovered(a.Coverage)
	for _, notice := range a.Notices {
		p.note("%s", notice)
	}
	return cmp.Or(a.Err(), client.AnswerError(true, a.Enough()))
}

// queryTable returns the heading and the rows of an answer. If rows name their regions, these are
// the first column.
func queryTable(a query.Answer) (heading []string, rows [][]string) {
	rows = rowTexts(a.Rows)
	if len(a.Regions) == 0 {
		return a.Columns, rows
	}
	for i := range rows {
		rows[i] = append([]string{a.Region(i)}, rows[i]...)
	}
	return append([]string{"(region)"}, a.Columns...), rows
}

// queryLines returns one line with "columns", one with "region" and "row" for each row, and one
// with "end".
func queryLines(a query.Answer) []any {
	type line struct {
		Region string       `json:"region"`
		Row    sqlvalue.Row `json:"row"`
	}
	only := "" // a single node's rows have no region; they belong to the one region that it covers
	if len(a.Coverage) == 1 {
		only = slices.Collect(maps.Keys(a.Coverage))[0]
	}
	lines := []any{map[string]any{"columns": a.Columns}}
	for i, row := range a.Rows {
		lines = append(lines, line{cmp.Or(a.Region(i), only), row})
	}
	return append(lines, map[string]any{"end": a.End})
}

func rowTexts(rows []sqlvalue.Row) [][]string {
	out := make([][]string, len(rows))
	for i, row := range rows {
		out[i] = row.Texts()
	}
	return out
}

const queryJSON = `
columns, rows |
regions | the region of each row, in the order of 'rows'; absent with --merged or --reduce, and from a node
notices | with --merged: tables or columns that differ between regions
satisfied | with --policy any or quorum: true if enough regions are included in the answer
`

const queryLinesJSON = `
With ndjson, the lines are:
columns | the first line: the column names
region, row | one line for each row
end | the last line, with the keys 'coverage', 'complete', 'satisfied' and 'notices'
`

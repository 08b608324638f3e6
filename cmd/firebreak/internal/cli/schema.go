package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/cmdflag"
	"github.com/firebreak-dev/firebreak/cmd/firebreak/internal/jsonhelp"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/system/account"
	"github.com/firebreak-dev/firebreak/internal/ops/data/rollout"
)

func schemaCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "schema", Short: "Check and apply schema files, and compare the schema of nodes",
		Long: `Check and apply schema files, and compare the schema of nodes. A schema is a
directory of *.sql files that define your own tables. Apply it on one node of a
region; the other nodes follow. A node also loads the files that its
configuration key "schema" names, when it starts and when they change.

docs/guides/schema.md describes renaming, dropping and rollouts.`}
	c.AddCommand(schemaPlanCommand(e), schemaApplyCommand(e), schemaStatusCommand(e), schemaHistoryCommand(e),
		schemaLintCommand(e))
	return c
}

func schemaPlanCommand(e *env) *cobra.Command {
	var files rollout.Files
	c := e.withNodeFlags(&cobra.Command{
		Use: "plan DIR", Short: "Show what schema files would change, and what it costs", Args: cobra.ExactArgs(1),
		Long: `Show what the directory's *.sql files would change, compared with the files that
the queried node loaded last, and how long each step would block writes. Nothing
is changed. Pass the printed hash to 'firebreak schema apply --plan'.`,
		Annotations: jsonhelp.Section(schemaPlanJSON),
		Example:     "  firebreak schema plan schema --node iad/iad-1",
		RunE: func(c *cobra.Command, args []string) error {
			files.Dir = args[0]
			plan, err := rollout.Preview(c.Context(), e.client, files)
			if err != nil {
				return err
			}
			return printSchemaPlan(&e.printer, plan)
		},
	})
	c.Flags().StringArrayVar(&files.Drop, "drop", nil, dropHelp)
	return c
}

const dropHelp = "drop this table, which no file defines; may be repeated"

func schemaApplyCommand(e *env) *cobra.Command {
	var hash string
	cfg := rollout.Config{Pause: e.pause, Note: e.note}
	c := e.withTargetFlags(&cobra.Command{
		Use: "apply DIR", Short: "Load schema files in one region, or region by region", Args: cobra.ExactArgs(1),
		Long: `Load schema files on one node of a region (--node, --socket); the other nodes
follow.

A table that DIR does not define stays, and the plan lists it; --drop drops it.
A renamed table or column is a new, empty one. To undo a drop, put the same
definition back into the files: the values return, unless the table was local.

With --regions, the files are loaded in one region after another, through a
router. Nothing is changed unless the plan is the same in every region. The
rollout moves on to the next region once the schema is in effect on every node
of the current region, and that region has had no restarts, alarms or withheld
rows for the duration of --soak. Any problem stops the rollout; the same command
resumes it. If the nodes' configuration names schema files, replace those files
first, because a node loads them again whenever it restarts.

Exits with 2 if the files are rejected, and nothing was changed. Exits with 4 if
the rollout stopped: one line per region says what is in effect, and which
command resumes or reverts it.`,
		Annotations: jsonhelp.Section(schemaPlanJSON, rolloutJSON),
		Example: `  firebreak schema apply schema --node iad/iad-1
  firebreak schema apply schema --regions iad,ams --soak 10m`,
		RunE: func(c *cobra.Command, args []string) error {
			cfg.Dir = args[0]
			if !c.Flags().Changed("who") {
				if u, err := account.Current(); err == nil {
					cfg.Who = u.Username
				}
			}
			switch {
			case len(cfg.Regions) > 0 && hash != "":
				return exit.Usagef("--plan cannot be combined with --regions, which makes its own plan for each region")
			case len(cfg.Regions) > 0:
				result, err := rollout.Run(c.Context(), e.client, cfg)
				if err != nil {
					return err
				}
				return cmp.Or(printRollout(&e.printer, result), result.Err())
			case c.Flags().Changed("soak"):
				return exit.Usagef("--soak is the time between regions, so it requires --regions")
			}
			plan, err := rollout.Apply(c.Context(), e.client, cfg.Files, hash, cfg.Who)
			if err != nil {
				return err
			}
			return printSchemaPlan(&e.printer, plan)
		},
	}, aNode|aRouter)
	c.Flags().StringVar(&hash, "plan", "",
		"hash that 'schema plan' printed; apply nothing if the schema or the files have changed since (default: no such check)")
	cmdflag.AllowEmpty(c, "plan")
	c.Flags().StringArrayVar(&cfg.Drop, "drop", nil, dropHelp)
	c.Flags().StringVar(&cfg.Who, "who", "", "author name to record in the schema history (default: your user name)")
	c.Flags().StringSliceVar(&cfg.Regions, "regions", nil,
		"regions in which to load the files, one after the other")
	cmdflag.Positive(c.Flags(), &cfg.Soak, "soak", 10*time.Minute,
		"how long a region must stay healthy before the next one begins")
	return c
}

func schemaLintCommand(e *env) *cobra.Command {
	return e.withOutputFlag(&cobra.Command{
		Use: "lint DIR", Short: "Check schema files without a node", Args: cobra.ExactArgs(1),
		Long: `Check whether the directory's *.sql files load into an empty region. No node is
needed.

Files for Corrosion load as shared tables, in which the later write replaces the
whole row. If Firebreak does not support something that Corrosion accepts, the
error says what to write instead.`,
		Annotations: jsonhelp.Section(lintJSON),
		Example:     "  firebreak schema lint schema",
		RunE: func(_ *cobra.Command, args []string) error {
			var warnings []string
			files, err := sqlfile.ReadDir(args[0])
			if err == nil {
				warnings, err = ddl.LintFiles(files)
			}
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return e.print(struct {
				Files    int      `json:"files"`
				Warnings []string `json:"warnings"`
			}{len(files), append([]string{}, warnings...)}, func() error {
				for _, w := range warnings {
					e.note("%s", w)
				}
				return e.line("files that load into an empty region: %d", len(files))()
			})
		},
	})
}

func printSchemaPlan(p *printer, plan rollout.Plan) error {
	return p.print(plan, func() error {
		var rows [][]string
		for _, s := range plan.Steps {
			rows = append(rows, []string{s.Act, s.Table, s.Name, fmt.Sprint(s.Rows), s.PauseText(), s.SQL})
		}
		for _, n := range plan.Notes {
			p.note("%s", n)
		}
		if err := p.values([]string{"STEP", "TABLE", "NAME", "ROWS", "PAUSE", "SQL"}, rows); err != nil {
			return err
		}
		return p.line("plan %s", plan.Hash)()
	})
}

func printRollout(p *printer, result rollout.Result) error {
	var rows [][]string
	for _, r := range result.Regions {
		rows = append(rows, []string{r.Region, r.State, fmt.Sprint(len(r.Steps)), fmt.Sprint(len(r.Nodes)), r.Advice()})
	}
	return p.print(result, func() error { return p.table([]string{"REGION", "STATE", "STEPS", "NODES", "WHAT"}, rows) })
}

const schemaPlanJSON = `
hash | identifies the plan
steps | one object for each step:
  act | the kind of step, such as "create table" or "add column"
  table, name | the table, and the column or index
  sql | the SQL of the step
  rows | number of rows that the step must process
  pause_us | how long the step blocks writes
  due_unix_ms, why | only for the pending steps of 'schema status': when the step is due on the node, and why it last failed
notes |
`

const rolloutJSON = `
With --regions:
complete | true if the rollout has finished
regions | one object for each region:
  region, steps |
  why | why the rollout stopped in this region
  state | "waits", "unchanged", "in effect" or "stopped"
  nodes | the nodes on which the schema is in effect
  silent | the nodes that are alive, but that this host cannot reach
  next | the commands that resume or revert the rollout
`

const lintJSON = `
files | number of files
warnings |
`

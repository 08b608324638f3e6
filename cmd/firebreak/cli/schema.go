package cli

import (
	"context"
	"errors"
	"fmt"
	"os/user"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/cmd/firebreak/cmdflag"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func (e *env) schemaCommand() *cobra.Command {
	c := &cobra.Command{Use: "schema", Short: "Load schema files, and compare the schema of nodes", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() }}
	c.AddCommand(e.schemaPlanCommand(), e.schemaApplyCommand(), e.schemaStatusCommand(), e.schemaHistoryCommand(), e.schemaLintCommand())
	return c
}

func (e *env) schemaPlanCommand() *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: "plan DIR", Short: "Show what schema files would change, and what it costs", Args: cobra.ExactArgs(1),
		Long: `Show what loading the directory's *.sql files would change, compared with what the
asked node has loaded last. Nothing is changed. Pass the printed hash to 'firebreak
schema apply --plan'.`,
		RunE: func(c *cobra.Command, args []string) error {
			return e.withSchemaFiles(c.Context(), args[0], func(ctx context.Context, r regionpb.RegionServiceClient, files []*regionpb.SchemaFile) error {
				p, err := r.PlanSchema(ctx, &regionpb.PlanSchemaRequest{Files: files})
				if err != nil {
					return err
				}
				return e.printPlan(p.GetPlan())
			})
		},
	})
}

func (e *env) schemaApplyCommand() *cobra.Command {
	var hash, who string
	var regions []string
	var soak time.Duration
	c := e.withTargetFlags(&cobra.Command{
		Use: "apply DIR", Short: "Load schema files in one region, or region by region", Args: cobra.ExactArgs(1),
		Long: `Load schema files on one node of a region (--node, --socket); the other nodes
follow.

With --regions, load them in one region after the other, through a router. Nothing
is changed unless the same would change in every region. Before the next region
begins, every node must have the schema in effect, and the region must stay healthy
for the time that --soak sets. Any problem stops the rollout. The same command
continues it.

Exit code 2: the files are refused, and nothing was changed. 4: the rollout stopped;
one line per region says what is in effect, and which command continues or reverts
it.`,
		RunE: func(c *cobra.Command, args []string) error {
			if len(regions) > 0 {
				if hash != "" {
					return exit.With(exit.Usage, errors.New("--plan is of one node: --regions makes its own plans"))
				}
				return e.rollOut(c.Context(), args[0], who, regions, soak)
			}
			if c.Flags().Changed("soak") {
				return exit.With(exit.Usage, errors.New("--soak is the time between regions: name them with --regions"))
			}
			return e.withSchemaFiles(c.Context(), args[0], func(ctx context.Context, r regionpb.RegionServiceClient, files []*regionpb.SchemaFile) error {
				p, err := r.ApplySchema(ctx, &regionpb.ApplySchemaRequest{Files: files, Hash: hash, Who: who})
				if err != nil {
					return err
				}
				return e.printPlan(p.GetPlan())
			})
		},
	}, aNode|aRouter)
	me := ""
	if u, err := user.Current(); err == nil {
		me = u.Username
	}
	c.Flags().StringVar(&hash, "plan", "", "hash of the plan: refuse if the schema or the files have changed since; empty applies any difference")
	c.Flags().StringVar(&who, "who", me, "name for the history")
	c.Flags().StringSliceVar(&regions, "regions", nil, "regions in which to load the files, one after the other")
	cmdflag.Positive(c.Flags(), &soak, "soak", 10*time.Minute, "how long a region must stay healthy before the next one begins")
	return c
}

func (e *env) schemaHistoryCommand() *cobra.Command {
	return e.withNodeFlags(&cobra.Command{
		Use: "history", Short: "List the last change of each part of the schema", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return e.onNode(c.Context(), func(ctx context.Context, r regionpb.RegionServiceClient) error {
				h, err := r.SchemaHistory(ctx, &regionpb.SchemaHistoryRequest{})
				if err != nil {
					return err
				}
				return e.printHistory(h.GetChanges())
			})
		},
	})
}

func (e *env) schemaLintCommand() *cobra.Command {
	return e.withOutputFlag(&cobra.Command{
		Use: "lint DIR", Short: "Check schema files without a node", Args: cobra.ExactArgs(1),
		Long: `Check whether the directory's *.sql files load into an empty region, without a node.
Files for Corrosion load as shared tables, in which the later write replaces the
whole row. If Firebreak does not support something that Corrosion accepts, the error
says what to write instead.`,
		RunE: func(_ *cobra.Command, args []string) error {
			var warnings []string
			files, err := sqlfile.ReadDir(args[0])
			if err == nil {
				warnings, err = ddl.LintFiles(files)
			}
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if e.format != formatTable {
				return e.json(struct {
					Files    int      `json:"files"`
					Warnings []string `json:"warnings"`
				}{len(files), append([]string{}, warnings...)})
			}
			for _, w := range warnings {
				e.note("%s", w)
			}
			_, err = fmt.Fprintf(e.out, "files that load into an empty region: %d\n", len(files))
			return err
		},
	})
}

// schemaFiles reads the schema files of a directory.
func schemaFiles(dir string) ([]*regionpb.SchemaFile, error) {
	files, err := sqlfile.ReadDir(dir)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	out := make([]*regionpb.SchemaFile, len(files))
	for i, f := range files {
		out[i] = &regionpb.SchemaFile{Name: f.Name, Sql: f.SQL}
	}
	return out, nil
}

// withSchemaFiles calls ask with a region node and the schema files of a
// directory.
func (e *env) withSchemaFiles(ctx context.Context, dir string, ask func(context.Context, regionpb.RegionServiceClient, []*regionpb.SchemaFile) error) error {
	files, err := schemaFiles(dir)
	if err != nil {
		return err
	}
	return e.onNode(ctx, func(ctx context.Context, r regionpb.RegionServiceClient) error {
		return usageIfRefused(ask(ctx, r, files))
	})
}

// usageIfRefused adds the exit code for wrong usage if the server has refused
// the files.
func usageIfRefused(err error) error {
	if s := status.Convert(err); s.Code() == codes.InvalidArgument || s.Code() == codes.FailedPrecondition {
		return exit.With(exit.Usage, errors.New(s.Message()))
	}
	return err
}

// schemaStep is one step of a plan, or a step that is not applied yet.
type schemaStep struct {
	Act     string `json:"act"`
	Table   string `json:"table"`
	Name    string `json:"name,omitempty"`
	SQL     string `json:"sql,omitempty"`
	Rows    int64  `json:"rows"`
	PauseUS int64  `json:"pause_us"` // how long the step blocks a node's writes
	Due     int64  `json:"due_unix_ms,omitempty"`
	Why     string `json:"why,omitempty"`
}

func stepsOf(in []*regionpb.SchemaStep) []schemaStep {
	out := []schemaStep{}
	for _, s := range in {
		out = append(out, schemaStep{s.GetAct(), s.GetTable(), s.GetName(), s.GetSql(), s.GetRows(), s.GetPauseUs(), s.GetDueUnixMs(), s.GetWhy()})
	}
	return out
}

// schemaPlan lists what loading schema files would change.
type schemaPlan struct {
	Hash  string       `json:"hash"`
	Steps []schemaStep `json:"steps"`
	Notes []string     `json:"notes"`
}

func (e *env) printPlan(p *regionpb.SchemaPlan) error {
	out := schemaPlan{p.GetHash(), stepsOf(p.GetSteps()), append([]string{}, p.GetNotes()...)}
	if e.format != formatTable {
		return e.json(out)
	}
	var rows [][]string
	for _, s := range out.Steps {
		rows = append(rows, []string{s.Act, s.Table, s.Name, strconv.FormatInt(s.Rows, 10), pauseText(s.PauseUS), s.SQL})
		if s.Act == "drop table" && s.Rows > 0 {
			e.note("table %s is in none of these files, which are the whole schema: its %d rows come back once it is in them again", s.Table, s.Rows)
		}
	}
	for _, n := range out.Notes {
		e.note("%s", n)
	}
	if err := e.values([]string{"STEP", "TABLE", "NAME", "ROWS", "PAUSE", "SQL"}, rows); err != nil {
		return err
	}
	_, err := fmt.Fprintf(e.out, "plan %s\n", out.Hash)
	return err
}

func pauseText(us int64) string {
	if us == 0 {
		return "none"
	}
	return "about " + (time.Duration(us) * time.Microsecond).Round(time.Millisecond).String()
}

// schemaChange is the last change of one part of the schema.
type schemaChange struct {
	What   string `json:"what"`
	Table  string `json:"table"`
	Name   string `json:"name"`
	Number uint64 `json:"number"`
	There  bool   `json:"there"`
	SQL    string `json:"sql"`
	Who    string `json:"who"`
	Node   string `json:"node"`
	At     int64  `json:"at_unix_ms"`
}

func (e *env) printHistory(changes []*regionpb.SchemaChange) error {
	list := []schemaChange{}
	for _, c := range changes {
		list = append(list, schemaChange{c.GetWhat(), c.GetTable(), c.GetName(), c.GetNumber(), c.GetNumber()%2 == 0, c.GetSql(), c.GetWho(), c.GetNode(), c.GetUnixMs()})
	}
	if e.format != formatTable {
		return e.json(struct {
			Changes []schemaChange `json:"changes"`
		}{list})
	}
	var rows [][]string
	for _, c := range list {
		state := "there"
		if !c.There {
			state = "dropped"
		}
		rows = append(rows, []string{time.UnixMilli(c.At).UTC().Format(time.RFC3339), c.Who, c.Node, c.What, c.Table, c.Name, strconv.FormatUint(c.Number, 10), state})
	}
	return e.table([]string{"AT", "WHO", "NODE", "WHAT", "TABLE", "NAME", "NUMBER", "STATE"}, rows)
}

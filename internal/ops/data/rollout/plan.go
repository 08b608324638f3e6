package rollout

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/schemaplan"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Plan lists what loading schema files would change.
type Plan struct {
	Hash  string   `json:"hash"`
	Steps []Step   `json:"steps"`
	Notes []string `json:"notes"`
}

// Step is one step of a plan, or a step that is not applied yet.
type Step struct {
	Act     string `json:"act"`
	Table   string `json:"table"`
	Name    string `json:"name,omitempty"`
	SQL     string `json:"sql,omitempty"`
	Rows    int64  `json:"rows"`
	PauseUS int64  `json:"pause_us"` // how long the step blocks a node's writes
	Due     int64  `json:"due_unix_ms,omitempty"`
	Why     string `json:"why,omitempty"`
}

// PauseText says how long the step blocks a node's writes.
func (s Step) PauseText() string {
	if s.PauseUS == 0 {
		return "none"
	}
	return "about " + (time.Duration(s.PauseUS) * time.Microsecond).Round(time.Millisecond).String()
}

// dropFlag is the name of the files that stand for Files.Drop.
const dropFlag = "--drop"

// Files names the schema files of a command.
type Files struct {
	Dir  string   // directory with the *.sql files
	Drop []string // tables to drop, besides those that the files drop
}

// Preview returns what files would change on the client's one region node.
func Preview(ctx context.Context, c *client.Client, f Files) (plan Plan, err error) {
	files, err := f.read()
	if err != nil {
		return plan, err
	}
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		plan, err = askPlan(ctx, conn, files)
		return usageIfRefused(err)
	})
	return plan, err
}

// Apply loads files on the client's one region node, and does not wait for its peers. If
// hash is set, the node refuses a plan with another hash. The history names who.
func Apply(ctx context.Context, c *client.Client, f Files, hash, who string) (plan Plan, err error) {
	files, err := f.read()
	if err != nil {
		return plan, err
	}
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		if _, err := askPlan(ctx, conn, files); err != nil {
			return usageIfRefused(err)
		}
		answer, err := conn.Region().ApplySchema(ctx, &regionpb.ApplySchemaRequest{Files: filesProto(files), Hash: hash, Who: who})
		plan = planOf(answer.GetPlan(), files)
		return usageIfRefused(err)
	})
	return plan, err
}

// askPlan asks a node for its plan. It refuses one that drops a table unasked.
func askPlan(ctx context.Context, conn *client.Conn, files []sqlfile.File) (Plan, error) {
	answer, err := conn.Region().PlanSchema(ctx, &regionpb.PlanSchemaRequest{Files: filesProto(files)})
	plan := planOf(answer.GetPlan(), files)
	for _, s := range plan.Steps {
		drops := s.Act == string(schemaplan.DropTable) || s.Act == string(schemaplan.DropLocal)
		if drops && !slices.Contains(sqlfile.Drops(files), s.Table) {
			return plan, exit.Usagef("no schema file defines table %s, and this node would drop it: "+
				"add its file, upgrade the node, or add --drop %s", s.Table, fleet.ShellWord(s.Table))
		}
	}
	return plan, err
}

// planOf converts a node's plan. A --drop without a step is no error, so that a command can be repeated.
func planOf(p *regionpb.SchemaPlan, files []sqlfile.File) Plan {
	plan := Plan{p.GetHash(), stepsOf(p.GetSteps()), append([]string{}, p.GetNotes()...)}
	flags := slices.DeleteFunc(slices.Clone(files), func(f sqlfile.File) bool { return f.Name != dropFlag })
	for _, table := range sqlfile.Drops(flags) {
		if !slices.ContainsFunc(plan.Steps, func(s Step) bool { return s.Table == table }) {
			plan.Notes = append(plan.Notes, "table "+table+": there is no such table to drop")
		}
	}
	return plan
}

func stepsOf(in []*regionpb.SchemaStep) []Step {
	out := []Step{}
	for _, s := range in {
		out = append(out, Step{
			Act: s.GetAct(), Table: s.GetTable(), Name: s.GetName(), SQL: s.GetSql(),
			Rows: s.GetRows(), PauseUS: s.GetPauseUs(), Due: s.GetDueUnixMs(), Why: s.GetWhy(),
		})
	}
	return out
}

// read returns the files of the directory, and one with a statement for each table to drop.
func (f Files) read() ([]sqlfile.File, error) {
	files, err := sqlfile.ReadDir(f.Dir)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	for _, table := range f.Drop {
		files = append(files, sqlfile.File{Name: dropFlag, SQL: "DROP TABLE IF EXISTS " + schema.Quote(table)})
	}
	return files, nil
}

func filesProto(files []sqlfile.File) (out []*regionpb.SchemaFile) {
	for _, f := range files {
		out = append(out, &regionpb.SchemaFile{Name: f.Name, Sql: f.SQL})
	}
	return out
}

// usageIfRefused adds the exit code for wrong usage if the server has refused
// the files.
func usageIfRefused(err error) error {
	if s := status.Convert(err); s.Code() == codes.InvalidArgument || s.Code() == codes.FailedPrecondition {
		return exit.With(exit.Usage, errors.New(s.Message()))
	}
	return err
}

// askRegion calls the first of some region nodes that answers, within a limit.
func askRegion(
	ctx context.Context, c *client.Client, limit time.Duration, nodes []client.Endpoint, call client.Call,
) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return c.AskFirst(ctx, client.Region, nodes, func(ctx context.Context, conn *client.Conn) error {
		return usageIfRefused(call(ctx, conn))
	})
}

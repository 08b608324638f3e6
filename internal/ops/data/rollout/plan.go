package rollout

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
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

// Preview returns what the files in dir would change on the client's one region node.
func Preview(ctx context.Context, c *client.Client, dir string) (plan Plan, err error) {
	files, err := readFiles(dir)
	if err != nil {
		return plan, err
	}
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		answer, err := conn.Region().PlanSchema(ctx, &regionpb.PlanSchemaRequest{Files: files})
		plan = planOf(answer.GetPlan())
		return usageIfRefused(err)
	})
	return plan, err
}

// Apply loads the files in dir on the client's one region node, and does not wait for its peers. If
// hash is set, the node refuses a plan with another hash. The history names who.
func Apply(ctx context.Context, c *client.Client, dir, hash, who string) (plan Plan, err error) {
	files, err := readFiles(dir)
	if err != nil {
		return plan, err
	}
	err = c.AskNode(ctx, client.Region, func(ctx context.Context, conn *client.Conn) error {
		answer, err := conn.Region().ApplySchema(ctx, &regionpb.ApplySchemaRequest{Files: files, Hash: hash, Who: who})
		plan = planOf(answer.GetPlan())
		return usageIfRefused(err)
	})
	return plan, err
}

func planOf(p *regionpb.SchemaPlan) Plan {
	return Plan{p.GetHash(), stepsOf(p.GetSteps()), append([]string{}, p.GetNotes()...)}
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

// readFiles reads the schema files of a directory.
func readFiles(dir string) ([]*regionpb.SchemaFile, error) {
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

package grpcapi

import (
	"context"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/engine/schema/sqlfile"
	"github.com/firebreak-dev/firebreak/internal/engine/store/ddl"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/database/schemafile"
)

// PlanSchema implements the service.
func (s *Server) PlanSchema(ctx context.Context, req *regionv1.PlanSchemaRequest) (*regionv1.PlanSchemaResponse, error) {
	load, err := parseFiles(req.GetFiles())
	if err != nil {
		return nil, grpcError(err)
	}
	p, err := s.Schemas.PlanSchema(ctx, load)
	if err != nil {
		return nil, grpcError(schemaError(err))
	}
	return &regionv1.PlanSchemaResponse{Plan: planProto(p)}, nil
}

// ApplySchema implements the service.
func (s *Server) ApplySchema(ctx context.Context, req *regionv1.ApplySchemaRequest) (*regionv1.ApplySchemaResponse, error) {
	load, err := parseFiles(req.GetFiles())
	if err != nil {
		return nil, grpcError(err)
	}
	load.Who, load.Hash = req.GetWho(), req.GetHash()
	p, err := s.Schemas.LoadSchema(ctx, load)
	if err != nil {
		return nil, grpcError(schemaError(err))
	}
	return &regionv1.ApplySchemaResponse{Plan: planProto(p)}, nil
}

// AddSchema implements the service.
func (s *Server) AddSchema(ctx context.Context, req *regionv1.AddSchemaRequest) (*regionv1.AddSchemaResponse, error) {
	tables, err := sqlfile.Parse(filesFromProto(req.GetFiles()))
	if err != nil {
		return nil, grpcError(&invalidError{err})
	}
	for _, t := range tables {
		if t.Kind == 0 {
			return nil, grpcError(invalid("table %s is local: define it in the node's schema files", t.Name))
		}
	}
	p, err := s.Schemas.LoadSchema(ctx, ddl.Load{Tables: tables, Add: true, Who: req.GetWho()})
	if err != nil {
		return nil, grpcError(schemaError(err))
	}
	return &regionv1.AddSchemaResponse{Plan: planProto(p)}, nil
}

func filesFromProto(files []*regionv1.SchemaFile) []sqlfile.File {
	out := make([]sqlfile.File, len(files))
	for i, f := range files {
		out[i] = sqlfile.File{Name: f.GetName(), SQL: f.GetSql()}
	}
	return out
}

// parseFiles parses files that a command applies. Tables that the
// files drop are dropped even if other nodes have loaded them.
func parseFiles(files []*regionv1.SchemaFile) (ddl.Load, error) {
	in := filesFromProto(files)
	tables, err := sqlfile.Parse(in)
	if err != nil {
		return ddl.Load{}, &invalidError{err}
	}
	return ddl.Load{Tables: tables, Drop: sqlfile.Drops(in), Whole: true}, nil
}

// schemaError marks a refusal of the schema as an invalid request. Other errors stay as
// they are.
func schemaError(err error) error {
	if _, ok := errors.AsType[*schema.Refusal](err); ok || errors.Is(err, schemafile.ErrTablesWouldEnd) {
		return &invalidError{err}
	}
	return err
}

func planProto(p ddl.Plan) *regionv1.SchemaPlan {
	out := &regionv1.SchemaPlan{Hash: p.Hash}
	for _, n := range p.Notes {
		out.Notes = append(out.Notes, n.String())
	}
	for i, s := range p.Steps {
		step := &regionv1.SchemaStep{Act: string(s.Act), Table: s.Table, Name: s.Name, Sql: s.SQL}
		if i < len(p.Costs) {
			step.Rows, step.PauseUs = p.Costs[i].Rows, p.Costs[i].Pause.Microseconds()
		}
		out.Steps = append(out.Steps, step)
	}
	return out
}

// SchemaStatus implements the service.
func (s *Server) SchemaStatus(ctx context.Context, req *regionv1.SchemaStatusRequest) (*regionv1.SchemaStatusResponse, error) {
	st, err := s.Schemas.SchemaStatus(ctx)
	if err != nil {
		return nil, grpcError(err)
	}
	out := &regionv1.SchemaStatusResponse{
		Region: string(s.Reader.Region), Node: string(s.Worker), Received: st.Received, Effect: st.Effect, Hidden: st.Hidden,
		Withheld: uint64(st.Withheld), Refused: s.Schemas.SchemaRefused(),
	}
	if owner := req.GetOwner(); owner != "" {
		if out.OwnedRows, err = s.Schemas.OwnedRows(ctx, record.Node(owner)); err != nil {
			return nil, grpcError(err)
		}
	}
	for _, t := range st.Tables {
		out.Tables = append(out.Tables, t.SQL())
	}
	for _, p := range st.Pending {
		step := &regionv1.SchemaStep{Act: p.Act, Table: p.Table, Name: p.Name, Rows: p.Rows, PauseUs: p.Pause.Microseconds(), Why: p.Why}
		if !p.Due.IsZero() {
			step.DueUnixMs = p.Due.UnixMilli()
		}
		out.Pending = append(out.Pending, step)
	}
	for _, x := range st.Idle {
		out.Idle = append(out.Idle, &regionv1.SchemaIdle{What: x.What, Table: x.Table, Name: x.Name, Why: x.Why})
	}
	return out, nil
}

// SchemaHistory implements the service.
func (s *Server) SchemaHistory(ctx context.Context, _ *regionv1.SchemaHistoryRequest) (*regionv1.SchemaHistoryResponse, error) {
	changes, err := s.Schemas.SchemaHistory(ctx)
	if err != nil {
		return nil, grpcError(err)
	}
	out := &regionv1.SchemaHistoryResponse{}
	for _, c := range changes {
		out.Changes = append(out.Changes, &regionv1.SchemaChange{
			What: string(c.What), Table: c.Table, Name: c.Name, Number: c.Number, Sql: c.SQL, Who: c.Who, Node: string(c.Node), UnixMs: c.At,
		})
	}
	return out, nil
}

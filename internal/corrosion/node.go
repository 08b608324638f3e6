package corrosion

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/schema"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// clientName names the follower in the node's logs and in the history of its schema.
const clientName = "follow corrosion"

// Node is a client of a region node.
type Node struct {
	client  regionpb.RegionServiceClient
	admin   adminpb.AdminServiceClient
	limiter limiter
}

// NewNode returns a client that waits for each answer until the timeout. The
// connection must reconnect by itself.
func NewNode(client regionpb.RegionServiceClient, admin adminpb.AdminServiceClient, timeout time.Duration) *Node {
	return &Node{client, admin, newLimiter(timeout)}
}

func (n *Node) String() string { return "Firebreak" }

func (n *Node) selectExpr(column string, _ bool) string { return quote(column) }

// bind adds a stored value. The plus keeps the node from reviewing it as a value that a user has chosen.
func (n *Node) bind(s *statement, v record.Value) { s.add("+?", v) }

// nodeError removes gRPC's wording from an error, and recognizes refusals.
func nodeError(err error) error {
	s, isStatus := status.FromError(err)
	switch {
	case err == nil || !isStatus:
		return err
	case s.Code() == codes.InvalidArgument, s.Code() == codes.ResourceExhausted:
		return &refusal{reason: s.Message(), timedOut: s.Code() == codes.ResourceExhausted}
	}
	return exit.With(exit.Code(err), fmt.Errorf("the Firebreak node: %s", s.Message()))
}

func (n *Node) query(ctx context.Context, s statement) (rows [][]record.Value, err error) {
	err = n.limiter.do(ctx, func(ctx context.Context) error {
		stream, err := n.client.Query(ctx, &regionpb.QueryRequest{Sql: string(s.sql), Args: sqlvalue.ToRow(s.args).GetValues()})
		for err == nil {
			var m *regionpb.QueryResponse
			m, err = stream.Recv()
			for _, r := range m.GetRows() {
				rows = append(rows, sqlvalue.FromRow(r))
			}
			if m.GetEnd() != nil {
				return nil
			}
		}
		return err
	})
	return rows, nodeError(err)
}

func (n *Node) exec(ctx context.Context, statements []statement) (affected []int64, err error) {
	answer, err := n.transact(ctx, statements, false)
	if s := status.Convert(err); s.Code() == codes.PermissionDenied {
		return nil, &refusal{reason: s.Message() + "; for a table whose rows belong to workers, run this command on each worker, with --where for that worker's rows"}
	}
	for _, r := range answer.GetResults() {
		affected = append(affected, int64(r.GetRowsAffected()))
	}
	return affected, nodeError(err)
}

// transact runs one transaction, and returns gRPC's error. Local allows it to create
// and drop tables of this node alone.
func (n *Node) transact(ctx context.Context, statements []statement, local bool) (answer *regionpb.ExecResponse, err error) {
	req := &regionpb.ExecRequest{LocalTables: local}
	for _, s := range statements {
		req.Statements = append(req.Statements, &regionpb.Statement{Sql: string(s.sql), Args: sqlvalue.ToRow(s.args).GetValues()})
	}
	err = n.limiter.do(ctx, func(ctx context.Context) error {
		answer, err = n.client.Exec(ctx, req)
		return err
	})
	return answer, err
}

// addSchema adds what the region lacks of a table's definition.
func (n *Node) addSchema(ctx context.Context, sql string) (plan *regionpb.SchemaPlan, err error) {
	err = n.limiter.do(ctx, func(ctx context.Context) error {
		answer, err := n.client.AddSchema(ctx, &regionpb.AddSchemaRequest{Files: []*regionpb.SchemaFile{{Sql: sql}}, Who: clientName})
		plan = answer.GetPlan()
		return err
	})
	if s := status.Convert(err); s.Code() == codes.FailedPrecondition {
		return nil, &refusal{reason: s.Message()}
	}
	return plan, nodeError(err)
}

// listen watches the whole table. Unlike the watch of a query, that has no limit on rows.
func (n *Node) listen(ctx context.Context, t *table, b *backlog) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := n.client.Watch(ctx)
	if err != nil {
		return nodeError(err)
	}
	interest := &regionpb.WatchInterest{Id: 1, What: &regionpb.WatchInterest_Table{Table: schema.Lower(t.definition.name)}}
	// Recv returns the reason if a Send fails.
	_ = stream.Send(&regionpb.WatchRequest{Part: &regionpb.WatchRequest_Hello{Hello: &regionpb.WatchHello{Client: clientName}}})
	_ = stream.Send(&regionpb.WatchRequest{Part: &regionpb.WatchRequest_Add{Add: interest}})
	for synced := false; err == nil; {
		var m *regionpb.WatchResponse
		m, err = stream.Recv()
		switch {
		case m.GetRefused() != nil:
			err = &refusal{reason: m.GetRefused().GetReason()}
		case m.GetSnapshot() != nil:
			synced = false
		case m.GetSynced() != nil:
			synced = true
			b.connected()
		case m.GetRow() != nil && synced:
			err = markRow(b, t, m.GetRow(), false)
		case m.GetDeleted() != nil:
			err = markRow(b, t, m.GetDeleted(), true)
		}
	}
	if errors.Is(err, io.EOF) {
		return errStreamEnded
	}
	return nodeError(err)
}

func markRow(b *backlog, t *table, row *regionpb.WatchRow, deleted bool) error {
	cells := sqlvalue.FromRow(row.GetRow())
	values := make([]record.Value, t.keys)
	for i := range values {
		at := slices.IndexFunc(row.GetColumns(), func(c string) bool { return sameName(c, t.columns[i]) })
		if at < 0 || at >= len(cells) {
			return fmt.Errorf("a row from the node's watch is missing the column %s", t.columns[i])
		}
		values[i] = cells[at]
	}
	b.mark(keyOf(values), deleted)
	return nil
}

package grpcapi

import (
	"context"
	"errors"
	"uuid"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/engine/subscription"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/api/barrier"
)

// Execer runs SQL that writes.
type Execer interface {
	Exec(ctx context.Context, r sqlite.Request) ([]sqlite.Affected, store.Commit, error)
}

// Exec implements the service.
func (s *Server) Exec(ctx context.Context, req *regionv1.ExecRequest) (*regionv1.ExecResponse, error) {
	r := sqlite.Request{LocalTables: req.GetLocalTables(), Timeout: timeout(req.GetTimeoutMs(), 0)}
	if grpc.ServerTransportStreamFromContext(ctx) != nil { // a transaction must not commit if its answer cannot be sent
		r.MaxResult = rpc.MaxMessage
	}
	for _, st := range req.GetStatements() {
		r.Statements = append(r.Statements, sqlite.Statement{SQL: st.GetSql(), Args: valuesFromProto(st.GetArgs())})
	}
	results, commit, err := s.Write.Exec(ctx, r)
	if err != nil {
		return nil, execError(err)
	}
	out := &regionv1.ExecResponse{Written: &regionv1.Written{Changed: uint64(commit.Records), DelayedMs: commit.Delayed.Milliseconds()}}
	if commit.Point.Sequence > 0 {
		out.Written.Points = append(out.Written.Points, barrier.PositionToProto(commit.Point))
	}
	for _, p := range commit.Standing {
		out.Written.Standing = append(out.Written.Standing, barrier.PositionToProto(p))
	}
	for _, res := range results {
		one := &regionv1.StatementResult{RowsAffected: res.Rows, Columns: res.Columns}
		for _, row := range res.Result {
			one.Rows = append(one.Rows, sqlvalue.ToRow(row))
		}
		out.Results = append(out.Results, one)
	}
	return out, nil
}

// execError returns InvalidArgument for errors of a statement that have no other code.
func execError(err error) error {
	if errors.As(err, new(*sqlite.StatementError)) && grpcCode(err) == codes.Internal {
		return grpcError(&invalidError{err})
	}
	return grpcError(err)
}

func valuesFromProto(args []*clusterv1.Value) []record.Value {
	out := make([]record.Value, len(args))
	for i, a := range args {
		out[i] = sqlvalue.FromProto(a)
	}
	return out
}

// WatchQuery implements the service.
func (s *Server) WatchQuery(req *regionv1.WatchQueryRequest, stream regionv1.RegionService_WatchQueryServer) error {
	if err := s.checkFence(stream.Context()); err != nil {
		return err
	}
	ctx := stream.Context()
	if err := s.WaitAfter(ctx, req.GetAfter()); err != nil {
		return grpcError(err)
	}
	w, err := s.openWatch(ctx, req)
	if err != nil {
		return liveError(err)
	}
	defer w.Release()
	if req.From != nil {
		if err := w.Check(ctx, req.GetFrom()); err != nil {
			return liveError(err)
		}
	}
	opened := &regionv1.QueryWatch{Id: w.ID().String(), Columns: w.Columns(), RerunTables: w.RerunTables()}
	if err := stream.Send(&regionv1.WatchQueryResponse{Event: &regionv1.WatchQueryResponse_Opened{Opened: opened}}); err != nil {
		return err
	}
	return s.sendChanges(ctx, w, req.From, stream.Send)
}

func (s *Server) openWatch(ctx context.Context, req *regionv1.WatchQueryRequest) (*subscription.Watch, error) {
	if req.GetId() == "" {
		return s.Live.Open(ctx, req.GetSql(), valuesFromProto(req.GetArgs()))
	}
	id, err := uuid.Parse(req.GetId())
	if err != nil {
		return nil, invalid("watch id %q is not a valid UUID", req.GetId())
	}
	w, err := s.Live.Find(ctx, id)
	if err == nil && req.GetSql() != "" && !w.Matches(req.GetSql(), valuesFromProto(req.GetArgs())) {
		w.Release()
		return nil, invalid("watch %v belongs to a different query", id)
	}
	return w, err
}

// sendChanges sends the changes of a query after change `from`, or first all rows if
// from is nil. A reader that falls behind the stored changes gets all rows again.
func (s *Server) sendChanges(ctx context.Context, w *subscription.Watch, from *uint64, send func(*regionv1.WatchQueryResponse) error) error {
	last, err := uint64(0), error(nil)
	if from != nil {
		last = *from
	} else if last, err = sendRows(ctx, w, send); err != nil {
		return liveError(err)
	}
	for {
		changes, err := w.Next(ctx, last)
		if errors.Is(err, subscription.ErrBehind) {
			resync := &regionv1.QueryResync{Reason: err.Error()}
			if err := send(&regionv1.WatchQueryResponse{Event: &regionv1.WatchQueryResponse_Resync{Resync: resync}}); err != nil {
				return err
			}
			if last, err = sendRows(ctx, w, send); err != nil {
				return liveError(err)
			}
			continue
		}
		if err != nil {
			return liveError(err)
		}
		last = changes[len(changes)-1].ID
		for _, c := range subscription.Compact(changes) {
			if err := send(&regionv1.WatchQueryResponse{Event: &regionv1.WatchQueryResponse_Change{Change: changeProto(c)}}); err != nil {
				return err
			}
		}
	}
}

// sendRows sends all rows of the query and returns the number of the last change that
// they include.
func sendRows(ctx context.Context, w *subscription.Watch, send func(*regionv1.WatchQueryResponse) error) (uint64, error) {
	snap, err := w.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	defer snap.Close()
	for {
		rows, err := snap.Next()
		if err != nil {
			return 0, err
		}
		if len(rows) == 0 {
			return snap.Change, send(&regionv1.WatchQueryResponse{Event: &regionv1.WatchQueryResponse_Synced{Synced: snap.Change}})
		}
		for _, r := range rows {
			if err := send(&regionv1.WatchQueryResponse{Event: &regionv1.WatchQueryResponse_Row{Row: rowProto(r)}}); err != nil {
				return 0, err
			}
		}
	}
}

func rowProto(r subscription.Row) *regionv1.QueryRow {
	return &regionv1.QueryRow{Id: r.ID, Cells: sqlvalue.ToRow(r.Cells)}
}

func changeProto(c subscription.Change) *regionv1.QueryChange {
	kind := map[subscription.Kind]regionv1.QueryChangeKind{
		subscription.Insert: regionv1.QueryChangeKind_QUERY_CHANGE_KIND_INSERT,
		subscription.Update: regionv1.QueryChangeKind_QUERY_CHANGE_KIND_UPDATE,
		subscription.Delete: regionv1.QueryChangeKind_QUERY_CHANGE_KIND_DELETE,
	}[c.Kind]
	return &regionv1.QueryChange{Number: c.ID, Kind: kind, Row: rowProto(c.Row)}
}

// liveError converts an error of a live query to a gRPC status.
func liveError(err error) error {
	switch {
	case errors.As(err, new(*subscription.RefusedError)):
		return grpcError(&invalidError{err})
	case errors.Is(err, subscription.ErrUnknown):
		return status.Error(codes.NotFound, err.Error())
	case errors.Is(err, subscription.ErrFuture), errors.Is(err, subscription.ErrBehind):
		return status.Error(codes.OutOfRange, err.Error())
	case errors.Is(err, subscription.ErrTooLarge), errors.Is(err, subscription.ErrTooMany):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, subscription.ErrStopping):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, subscription.ErrSchema), errors.Is(err, subscription.ErrLost):
		return status.Error(codes.Aborted, err.Error())
	case errors.Is(err, subscription.ErrFault):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return grpcError(err)
}

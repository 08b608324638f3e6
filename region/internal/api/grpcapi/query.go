package grpcapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/apphint"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/rowwire"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// maxQueryTime limits a query, including the time that the client takes to read the
// rows: a client that does not read must not occupy one of the few database readers.
const maxQueryTime = 5 * time.Second

// queuedMessages is the number of messages that may wait for a client that reads more
// slowly than the disk.
const queuedMessages = 4

// Query implements the service.
func (s *Server) Query(req *regionv1.QueryRequest, stream regionv1.RegionService_QueryServer) error {
	if err := s.checkFence(stream.Context()); err != nil {
		return err
	}
	var about []fleet.App
	if app := fleet.App(req.GetApp()); app != "" {
		if err := app.Check(); err != nil {
			return grpcError(&invalidError{err})
		}
		about = append(about, app)
	}
	if err := s.WaitAfter(stream.Context(), req.GetAfter()); err != nil {
		return grpcError(err)
	}
	q := sqlite.Query{Caller: caller(stream.Context()), SQL: req.GetSql(), MaxRows: int(min(req.GetMaxRows(), 1<<31-1)), Bulk: true}
	q.Args = valuesFromProto(req.GetArgs())
	id, _ := rpc.PeerID(stream.Context())
	q.Routing = id.Role == identity.Router && ownquery.Received(stream.Context())
	leave := func() {}
	if id.Role == identity.Router && !q.Routing {
		var err error
		if leave, err = s.routers.enter(stream.Context(), timeout(req.GetTimeoutMs(), maxQueryTime)); err != nil {
			return err
		}
	}
	q.SQL = apphint.Replace(q.SQL, s.rowsOfApps)
	limit := min(timeout(req.GetTimeoutMs(), maxQueryTime), maxQueryTime)
	ctx, cancel := context.WithTimeout(stream.Context(), limit)
	defer cancel()
	// Coverage is computed before the rows are read, so that the rows are at least as
	// current as it says.
	end := &regionv1.QueryEnd{Coverage: s.Coverage(), NewestEndAgeMs: s.newestEndMs(about)}
	a := &queryAnswer{done: ctx.Done(), out: make(chan *regionv1.QueryResponse, queuedMessages)}
	a.encode = grpc.ServerTransportStreamFromContext(ctx) != nil
	ended := make(chan error, 1)
	go func() {
		defer close(a.out)
		res, err := s.SQL.Query(ctx, q, a.row)
		leave()
		if err == nil {
			end.Rows = uint64(res.Rows)
			err = a.finish(end)
		}
		ended <- err
	}()
	for msg := range a.out {
		if err := stream.Send(msg); err != nil {
			cancel()
			<-ended
			return err
		}
	}
	err := queryError(stream.Context(), <-ended, limit)
	if id.Role == identity.Router && status.Code(err) == codes.InvalidArgument && end.Coverage.GetState() != clusterv1.CoverageState_COVERAGE_STATE_LIVE {
		// This node may only lack a table, so the router must not prefer this answer to that of another gateway.
		return status.Error(codes.FailedPrecondition, status.Convert(err).Message())
	}
	return err
}

// caller returns the identity of the client, for the log and for status.
func caller(ctx context.Context) string {
	if id, ok := rpc.PeerID(ctx); ok {
		return id.String()
	}
	return ""
}

// newestEndMs returns the age of the newest end of a machine of these apps in
// milliseconds, or of any app if `of` is empty. It is negative if no end is known.
func (s *Server) newestEndMs(of []fleet.App) int64 {
	if age := s.Hub.NewestEnd(of...); age >= 0 {
		return age.Milliseconds()
	}
	return -1
}

// valueOverhead is an upper limit of the bytes that a value takes in a message besides
// its text.
const valueOverhead = 16

// queryAnswer groups the rows of a query into messages of limited size.
type queryAnswer struct {
	done <-chan struct{} // closed when the query is over
	out  chan *regionv1.QueryResponse
	// encode is set if gRPC marshals the messages. Their rows are then encoded in advance, and
	// attached as unknown fields. The JSON API reads the messages directly.
	encode bool

	// The next message.
	next       regionv1.QueryResponse
	encoded    []byte
	rows, size int
}

func (a *queryAnswer) row(columns []string, r store.Row) error {
	if r == nil {
		a.next.Columns = columns
		return nil
	}
	size := 0
	for _, v := range r {
		size += valueOverhead + len(v.Data)
	}
	if a.rows > 0 && a.size+size > bytesPerMessage {
		if err := a.flush(); err != nil { // a large row gets a message of its own
			return err
		}
	}
	a.size += size
	a.rows++
	if a.encode {
		a.encoded = rowwire.Append(a.encoded, r)
	} else {
		a.next.Rows = append(a.next.Rows, sqlvalue.ToRow(r))
	}
	if a.size < bytesPerMessage && a.rows < rowsPerMessage {
		return nil
	}
	return a.flush()
}

func (a *queryAnswer) flush() error {
	msg := &regionv1.QueryResponse{Columns: a.next.Columns, Rows: a.next.Rows, End: a.next.End}
	msg.ProtoReflect().SetUnknown(slices.Clone(a.encoded))
	a.next.Reset()
	a.encoded = a.encoded[:0]
	a.rows = 0
	a.size = 0
	select {
	case a.out <- msg:
		return nil
	case <-a.done:
		return context.DeadlineExceeded
	}
}

func (a *queryAnswer) finish(finish *regionv1.QueryEnd) error {
	a.next.End = finish
	return a.flush()
}

// askForLess is the advice for a query that has exceeded a limit.
const askForLess = "add a WHERE, or check that each JOIN has a condition that matches few rows"

// queryError returns InvalidArgument for errors of the statement that have no other
// code.
func queryError(caller context.Context, err error, limit time.Duration) error {
	switch {
	case err != nil && errors.Is(caller.Err(), context.DeadlineExceeded):
		return status.Error(codes.DeadlineExceeded, "query cancelled: the caller's deadline has passed")
	case err == nil || caller.Err() != nil:
		return grpcError(err)
	case errors.Is(err, sqlite.ErrWaited):
		return status.Errorf(codes.ResourceExhausted, "query cancelled after %v: %v", limit, sqlite.ErrWaited)
	case errors.Is(err, context.DeadlineExceeded):
		return status.Errorf(codes.ResourceExhausted, "query cancelled: over the limit of %v, which includes the time to read the result: %s", limit, askForLess)
	case errors.As(err, new(*sqlite.LimitError)):
		return status.Errorf(codes.ResourceExhausted, "%v: %s", err, askForLess)
	case grpcCode(err) == codes.Internal:
		return grpcError(&invalidError{err})
	}
	return grpcError(err)
}

package template

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	maxQueries  = 256 // of one template; each is a watch at the node
	rereadPause = 50 * time.Millisecond
)

// Row is a row of SQL by the names of its columns. A value is an int64, a float64 or a Text,
// or empty for NULL.
type Row = map[string]any

// RowsError says that a statement has no current rows.
type RowsError struct {
	Partial bool  // the node answers, but has not caught up with its region
	Err     error // why it does not answer; nil if it is still being asked
}

func (e *RowsError) Error() string {
	switch {
	case e.Partial:
		return "the region node has not caught up with its region, so rows may be missing"
	case e.Err != nil:
		return "the region node does not answer: " + status.Convert(e.Err).Message()
	}
	return "the region node has not answered yet"
}

func (p *pass) sql(ctx context.Context, statement string, args []any) ([]Row, error) {
	in := p.inputs
	if in.cfg.Node == nil {
		return nil, errors.New("the template function 'sql' needs a region node: set the key 'socket', or --socket, to the node's socket")
	}
	req := &regionv1.QueryRequest{Sql: statement}
	key := fmt.Sprintf("%q", statement)
	for _, arg := range args {
		req.Args, key = append(req.Args, toValue(arg)), key+fmt.Sprintf(" %T %q", arg, raw(arg))
	}
	if p.queries[key] = true; len(p.queries) > maxQueries {
		return nil, fmt.Errorf("more than %d different queries (each set of arguments counts as one): use a JOIN instead of one statement per row", maxQueries)
	}
	if in.queries[key] == nil {
		in.queries[key] = startQuery(ctx, in.cfg, req, in.rowsChanged)
	}
	r := in.queries[key].result.Load()
	switch {
	case r.err != nil && !waits(r.err):
		return nil, r.err
	case !r.has:
		p.missing = cmp.Or(p.missing, r.err)
	}
	return r.rows, nil
}

// query follows one statement. A watch tells when its rows change; they are then read again,
// because a watch does not keep the order of ORDER BY.
type query struct {
	// Set by startQuery, then constant.
	cfg     Config
	req     *regionv1.QueryRequest
	changed chan<- struct{}
	close   func() // stops the query and waits for its end

	result atomic.Pointer[result]
}

type result struct {
	rows     []Row
	has      bool  // rows were read once
	err      error // why they are not current: a *RowsError, or the node's refusal
	errSince time.Time
}

func startQuery(ctx context.Context, cfg Config, req *regionv1.QueryRequest, changed chan<- struct{}) *query {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	q := &query{cfg: cfg, req: req, changed: changed, close: func() { cancel(); <-ended }}
	q.result.Store(&result{err: &RowsError{}})
	go func() {
		defer close(ended)
		q.run(ctx)
	}()
	return q
}

func (q *query) run(ctx context.Context) {
	retry := backoff.New(backoff.Config{Base: 200 * time.Millisecond, Max: 3 * time.Second}, rand.Uint64())
	for {
		err := q.follow(ctx)
		if ctx.Err() != nil {
			return
		}
		next := *q.result.Load()
		if next.err == nil {
			next.errSince = time.Now()
			retry.Reset()
		}
		before := next.err
		next.err = classify(err)
		if q.result.Store(&next); fmt.Sprint(before) != next.err.Error() {
			wakeup.Send(q.changed)
		}
		if backoff.Wait(ctx, retry.Next()) != nil {
			return
		}
	}
}

// classify returns a *RowsError, unless the node refuses the statement itself.
func classify(err error) error {
	switch code := status.Code(err); {
	case waits(err):
		return err
	case code == codes.InvalidArgument, code == codes.FailedPrecondition, code == codes.PermissionDenied, code == codes.NotFound:
		return errors.New(status.Convert(err).Message())
	}
	return &RowsError{Err: err}
}

// follow reads the rows whenever the watch has news, until one of them fails.
func (q *query) follow(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	news := make(chan struct{}, 1)
	g.Go(func() error {
		watch, err := q.cfg.Node.WatchQuery(ctx, &regionv1.WatchQueryRequest{Sql: q.req.GetSql(), Args: q.req.GetArgs()})
		for err == nil {
			var event *regionv1.WatchQueryResponse
			if event, err = watch.Recv(); err == nil && event.GetRow() == nil && event.GetOpened() == nil {
				wakeup.Send(news)
			}
		}
		return err
	})
	g.Go(func() error {
		for {
			select {
			case <-news:
			case <-ctx.Done():
				return ctx.Err()
			}
			rows, err := q.read(ctx)
			if err != nil {
				return err
			}
			q.result.Store(&result{rows: rows, has: true})
			wakeup.Send(q.changed)
			if err := backoff.Wait(ctx, rereadPause); err != nil {
				return err
			}
		}
	})
	return g.Wait()
}

func (q *query) read(ctx context.Context) (rows []Row, err error) {
	stream, err := q.cfg.Node.Query(ctx, q.req)
	if err != nil {
		return nil, err
	}
	var columns []string
	for {
		part, err := stream.Recv()
		if err != nil {
			return nil, err
		}
		columns = append(columns, part.GetColumns()...)
		for _, r := range part.GetRows() {
			row := Row{}
			for i, v := range r.GetValues()[:min(len(r.GetValues()), len(columns))] {
				row[columns[i]] = fromValue(v)
			}
			rows = append(rows, row)
		}
		if end := part.GetEnd(); end != nil {
			if end.GetCoverage().GetState() != clusterv1.CoverageState_COVERAGE_STATE_LIVE && !q.cfg.Partial {
				return nil, &RowsError{Partial: true}
			}
			return rows, nil
		}
	}
}

func fromValue(v *clusterv1.Value) any {
	switch k := v.GetKind().(type) {
	case *clusterv1.Value_Integer:
		return k.Integer
	case *clusterv1.Value_Real:
		if !math.IsInf(k.Real, 0) && !math.IsNaN(k.Real) { // JSON has neither
			return k.Real
		}
	case *clusterv1.Value_Text:
		return Text(k.Text)
	case *clusterv1.Value_Blob:
		return Text(k.Blob)
	}
	return null("")
}

func toValue(arg any) *clusterv1.Value {
	switch v := reflect.ValueOf(arg); {
	case arg == nil || arg == null(""):
		return &clusterv1.Value{}
	case v.CanInt():
		return &clusterv1.Value{Kind: &clusterv1.Value_Integer{Integer: v.Int()}}
	case v.CanUint():
		return &clusterv1.Value{Kind: &clusterv1.Value_Integer{Integer: int64(v.Uint())}}
	case v.CanFloat():
		return &clusterv1.Value{Kind: &clusterv1.Value_Real{Real: v.Float()}}
	case v.Kind() == reflect.Bool && v.Bool():
		return toValue(1)
	case v.Kind() == reflect.Bool:
		return toValue(0)
	}
	return &clusterv1.Value{Kind: &clusterv1.Value_Text{Text: []byte(raw(arg))}}
}

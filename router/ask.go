package router

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/rowwire"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// answer is a region's answer. If the region gave none, part says why.
type answer struct {
	part      coverage.Part
	columns   []string
	rows      receiver  // nil if the region gave none
	limit     error     // set if the rows exceeded a limit of the router for statements
	newestEnd time.Time // when the newest ended machine of the app ended there; zero for none
	message   any       // response to another call than Query: see askStatus
	code      codes.Code
	gaveUp    bool // the gateway itself has said that the request takes too long
}

// rank orders answers that are not live, the most useful first: rows, then an error in the
// request, then failures.
func (a answer) rank() coverage.State {
	if a.code == codes.InvalidArgument {
		return coverage.Stale + 1
	}
	return a.part.State
}

// invalid reports whether the region has refused the query itself. A gateway that is not ready
// says so with FailedPrecondition.
func (a answer) invalid() bool {
	return a.code == codes.InvalidArgument || a.code == codes.FailedPrecondition
}

// request sends a request to one gateway and reads the response.
type request func(ctx context.Context, g gateway) (answer, error)

// query runs one SELECT in the region. Each gateway that it asks gets a new receiver.
func (c *regionClient) query(ctx context.Context, req *regionv1.QueryRequest, newReceiver func() receiver) answer {
	return c.ask(ctx, func(ctx context.Context, g gateway) (answer, error) { return c.readAnswer(ctx, g, req, newReceiver()) })
}

// ask sends a request to the region, subject to the region's limits. It returns when ctx
// ends at the latest. Errors are reported in the answer's coverage.
func (c *regionClient) ask(ctx context.Context, try request) (a answer) {
	defer func() {
		a.part.Region = c.name
		c.metrics.asks.WithLabelValues(string(c.name), a.part.State.String()).Inc()
	}()
	limits := c.bulkheadOf(ctx)
	select {
	case limits.inFlight <- struct{}{}:
		defer func() { <-limits.inFlight }()
	default:
		return failed(coverage.Refused, "too many requests to this region are in progress")
	}
	if !c.allow(limits) {
		return failed(coverage.Unreachable, "skipped for now after several failures in a row")
	}
	begun := c.now()
	a = c.askGateways(ctx, try)
	switch {
	case errors.Is(context.Cause(ctx), context.Canceled) && a.code == codes.Canceled:
		c.recordOutcome(limits, true) // the caller stopped waiting, which says nothing about the region
	case a.part.State == coverage.Timeout && c.now().Since(begun) < time.Second:
		c.recordOutcome(limits, true) // the caller's deadline was too short to blame the region
	case a.gaveUp:
		c.recordOutcome(limits, true) // a slow statement must not take the region from other callers
	default:
		c.recordOutcome(limits, a.part.State != coverage.Timeout && a.part.State != coverage.Unreachable)
	}
	return a
}

// askGateways asks one gateway after the other until one gives a live answer. It asks the
// next gateway if one fails or answers from stale state, and once more (a hedged request)
// if the first gateway is late: see whenLate. Without a live answer it returns
// the best one. An error in the SQL is no exception: a gateway on an empty disk lacks tables
// that the others have.
func (c *regionClient) askGateways(ctx context.Context, ask request) answer {
	list, err := c.gateways()
	if err != nil {
		return failed(coverage.Unreachable, err.Error())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan answer, len(list)) // one slot per gateway, so that no goroutine blocks
	next, pending := 0, 0
	try := func() {
		if next < len(list) {
			g := list[next]
			next, pending = next+1, pending+1
			go func() { results <- c.askGateway(ctx, g, ask) }()
		}
	}
	try()
	late, stop := c.whenLate(ctx, list)
	defer stop()
	var best answer
	for pending > 0 {
		select {
		case a := <-results:
			pending--
			if a.part.State == coverage.Live {
				return a
			}
			if best.part.State == 0 || a.rank() < best.rank() {
				best = a
			}
			if ctx.Err() == nil && (ownquery.Marked(ctx) || !a.tooCostly()) {
				try()
			}
		case <-late:
			late = nil
			if next < len(list) && c.bulkheadOf(ctx).hedges.Allow() {
				c.metrics.hedges.WithLabelValues(string(c.name)).Inc()
				try()
			}
		case <-ctx.Done():
			if best.part.State != 0 {
				return best
			}
			return c.classify(ctx.Err())
		}
	}
	return best
}

// askGateway asks one gateway and records the outcome.
func (c *regionClient) askGateway(ctx context.Context, g gateway, ask request) answer {
	begun := c.now()
	a, err := ask(ctx, g)
	if err != nil {
		a = c.classify(err)
		deadline, _ := ctx.Deadline()
		a.gaveUp = a.code == codes.DeadlineExceeded && time.Until(deadline) > 0
	}
	c.recordAnswer(ctx, g, a, c.now().Since(begun), err)
	return a
}

// cancelled returns context.Canceled if the caller gave up the request, and err otherwise.
func cancelled(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Canceled
	}
	return err
}

// readAnswer runs a SELECT at one gateway and reads the whole answer. A truncated answer is
// an error.
func (c *regionClient) readAnswer(ctx context.Context, g gateway, req *regionv1.QueryRequest, rows receiver) (a answer, err error) {
	defer c.recoverPanic(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sent := c.now().Time()
	stream, err := regionv1.NewRegionServiceClient(g.conn).Query(ctx, req)
	if err != nil {
		return answer{}, err
	}
	d := rowwire.Decoder{Add: rows.Add}
	for {
		end, err := d.Receive(stream)
		switch {
		case errors.Is(err, io.EOF):
			return answer{}, status.Error(codes.DataLoss, "the region's answer is truncated")
		case err != nil:
			return answer{}, err
		}
		if end != nil {
			if end.GetRows() != uint64(d.Count) {
				return answer{}, status.Errorf(codes.DataLoss, "received %d rows, but the region reports that it sent %d", d.Count, end.GetRows())
			}
			a.columns = d.Columns
			a.part = fromRegion(end.GetCoverage(), sent)
			if ms := end.GetNewestEndAgeMs(); ms >= 0 {
				a.newestEnd = c.now().Time().Add(-coverage.AgeFromMS(ms))
			}
			_, _ = stream.Recv() // reading the end of the stream is cheaper than resetting it
			if a.part.State != coverage.Refused {
				a.rows = rows
			}
			return a, rows.Finish()
		}
	}
}

// askStatus asks a gateway of the region for a status, and then makes the call more, unless
// that is nil. The answer's message is the response of more, or the status without it. The
// answer of a gateway that is not ready is stale.
func (c *regionClient) askStatus(ctx context.Context, req *regionv1.StatusRequest, more func(context.Context, regionv1.RegionServiceClient) (any, error)) answer {
	return c.ask(ownquery.Mark(ctx), func(ctx context.Context, g gateway) (a answer, err error) {
		defer c.recoverPanic(&err)
		api := regionv1.NewRegionServiceClient(g.conn)
		asked := c.now().Time()
		status, err := api.Status(ctx, req)
		if err != nil {
			return answer{}, err
		}
		a = answer{message: status, part: health.CoverageOf(status, asked)}
		if more != nil {
			a.message, err = more(ctx, api)
		}
		return a, err
	})
}

// fromRegion converts the coverage that a region reports for its own answer. It may only
// report live or stale; a live answer counts as of the moment asked.
func fromRegion(c *clusterv1.Coverage, asked time.Time) coverage.Part {
	p := coverage.FromProto(c)
	switch p.State {
	case coverage.Live:
		p.AsOf, p.Age = asked, 0
	case coverage.Stale:
		p.AsOf = time.Time{}
	default:
		p = coverage.Part{State: coverage.Refused, Detail: fmt.Sprintf("its gateway answered with the coverage state %v", p.State), Withheld: p.Withheld}
	}
	return p
}

func failed(s coverage.State, detail string) answer {
	return answer{part: coverage.Part{State: s, Detail: detail}, code: codes.Unavailable}
}

// classify converts the error of a call to an answer with the matching coverage.
func (c *regionClient) classify(err error) answer {
	st := status.FromContextError(err)
	if s, ok := status.FromError(err); ok {
		st = s
	}
	a := failed(coverage.Refused, st.Message())
	a.code = st.Code()
	switch st.Code() {
	case codes.DeadlineExceeded:
		a.part.State, a.part.Detail = coverage.Timeout, "no answer in time"
	case codes.Canceled:
		a.part.State, a.part.Detail = coverage.Timeout, "the router stopped waiting for its answer"
	case codes.Unavailable:
		a.part.State = coverage.Unreachable
	case codes.Unknown:
		a.part.Detail = err.Error()
	}
	if overLimit(err) {
		a.code = codes.ResourceExhausted
		a.limit = err
	}
	return a
}

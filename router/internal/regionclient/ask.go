package regionclient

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

// Answer is a region's answer. If the region gave none, Part says why.
type Answer struct {
	Part      coverage.Part
	Columns   []string
	Rows      Receiver  // nil if the region gave none
	Limit     error     // set if the rows exceeded a limit of the router for statements
	NewestEnd time.Time // when the newest ended machine of the app ended there; zero for none
	Message   any       // response to another call than Query: see AskStatus
	Code      codes.Code
	Skipped   bool // a limit of the router has kept the request from the region
	gaveUp    bool // the gateway itself has said that the request takes too long
}

// rank orders answers that are not live, the most useful first: rows, then an error in the
// request, then failures.
func (a Answer) rank() coverage.State {
	if a.Code == codes.InvalidArgument {
		return coverage.Stale + 1
	}
	return a.Part.State
}

// Invalid reports whether the region has refused the query itself. A gateway that is not ready
// says so with FailedPrecondition.
func (a Answer) Invalid() bool {
	return a.Code == codes.InvalidArgument || a.Code == codes.FailedPrecondition
}

// request sends a request to one gateway and reads the response.
type request func(ctx context.Context, g Gateway) (Answer, error)

// Query runs one SELECT in the region. Each gateway that it asks gets a new receiver.
func (c *Client) Query(ctx context.Context, req *regionv1.QueryRequest, newReceiver func() Receiver) Answer {
	return c.ask(ctx, func(ctx context.Context, g Gateway) (Answer, error) { return c.readAnswer(ctx, g, req, newReceiver()) })
}

// ask sends a request to the region, subject to the region's limits. It returns when ctx
// ends at the latest. Errors are reported in the answer's coverage.
func (c *Client) ask(ctx context.Context, try request) (a Answer) {
	defer func() {
		a.Part.Region = c.name
		c.metrics.Asks.WithLabelValues(string(c.name), a.Part.State.String()).Inc()
	}()
	limits := c.bulkheadOf(ctx)
	select {
	case limits.inFlight <- struct{}{}:
		defer func() { <-limits.inFlight }()
	default:
		return skipped(coverage.Refused, "too many requests to this region are in progress")
	}
	if !c.allow(limits) {
		return skipped(coverage.Unreachable, "skipped for now after several failures in a row")
	}
	begun := c.now()
	a = c.askGateways(ctx, try)
	switch {
	case errors.Is(context.Cause(ctx), context.Canceled) && a.Code == codes.Canceled:
		c.recordOutcome(limits, true) // the caller stopped waiting, which says nothing about the region
	case a.Part.State == coverage.Timeout && c.now().Since(begun) < time.Second:
		c.recordOutcome(limits, true) // the caller's deadline was too short to blame the region
	case a.gaveUp:
		c.recordOutcome(limits, true) // a slow statement must not take the region from other callers
	default:
		c.recordOutcome(limits, a.Part.State != coverage.Timeout && a.Part.State != coverage.Unreachable)
	}
	return a
}

// askGateways asks one gateway after the other until one gives a live answer. It asks the
// next gateway if one fails or answers from stale state, and once more (a hedged request)
// if the first gateway is late: see whenLate. Without a live answer it returns
// the best one. An error in the SQL is no exception: a gateway on an empty disk lacks tables
// that the others have.
func (c *Client) askGateways(ctx context.Context, ask request) Answer {
	list, err := c.Gateways()
	if err != nil {
		return failed(coverage.Unreachable, err.Error())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan Answer, len(list)) // one slot per gateway, so that no goroutine blocks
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
	var best Answer
	for pending > 0 {
		select {
		case a := <-results:
			pending--
			if a.Part.State == coverage.Live {
				return a
			}
			if best.Part.State == 0 || a.rank() < best.rank() {
				best = a
			}
			if ctx.Err() == nil && (ownquery.Marked(ctx) || !a.tooCostly()) {
				try()
			}
		case <-late:
			late = nil
			if next < len(list) && c.bulkheadOf(ctx).hedges.Allow() {
				c.metrics.Hedges.WithLabelValues(string(c.name)).Inc()
				try()
			}
		case <-ctx.Done():
			if best.Part.State != 0 {
				return best
			}
			return c.classify(ctx.Err())
		}
	}
	return best
}

// askGateway asks one gateway and records the outcome.
func (c *Client) askGateway(ctx context.Context, g Gateway, ask request) Answer {
	begun := c.now()
	a, err := ask(ctx, g)
	if err != nil {
		a = c.classify(err)
		deadline, _ := ctx.Deadline()
		a.gaveUp = a.Code == codes.DeadlineExceeded && time.Until(deadline) > 0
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
func (c *Client) readAnswer(ctx context.Context, g Gateway, req *regionv1.QueryRequest, rows Receiver) (a Answer, err error) {
	defer c.RecoverPanic(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sent := c.now().Time()
	stream, err := regionv1.NewRegionServiceClient(g.Conn).Query(ctx, req)
	if err != nil {
		return Answer{}, err
	}
	d := rowwire.Decoder{Add: rows.Add}
	for {
		end, err := d.Receive(stream)
		switch {
		case errors.Is(err, io.EOF):
			return Answer{}, status.Error(codes.DataLoss, "the region's answer is truncated")
		case err != nil:
			return Answer{}, err
		}
		if end != nil {
			if end.GetRows() != uint64(d.Count) {
				return Answer{}, status.Errorf(codes.DataLoss, "received %d rows, but the region reports that it sent %d", d.Count, end.GetRows())
			}
			a.Columns = d.Columns
			a.Part = fromRegion(end.GetCoverage(), sent)
			if ms := end.GetNewestEndAgeMs(); ms >= 0 {
				a.NewestEnd = c.now().Time().Add(-coverage.AgeFromMS(ms))
			}
			_, _ = stream.Recv() // reading the end of the stream is cheaper than resetting it
			if a.Part.State != coverage.Refused {
				a.Rows = rows
			}
			return a, rows.Finish()
		}
	}
}

// AskStatus asks a gateway of the region for a status, and then makes the call more, unless
// that is nil. The answer's Message is the response of more, or the status without it. The
// answer of a gateway that is not ready is stale.
func (c *Client) AskStatus(ctx context.Context, req *regionv1.StatusRequest, more func(context.Context, regionv1.RegionServiceClient) (any, error)) Answer {
	return c.ask(ownquery.Mark(ctx), func(ctx context.Context, g Gateway) (a Answer, err error) {
		defer c.RecoverPanic(&err)
		api := regionv1.NewRegionServiceClient(g.Conn)
		asked := c.now().Time()
		status, err := api.Status(ctx, req)
		if err != nil {
			return Answer{}, err
		}
		a = Answer{Message: status, Part: health.CoverageOf(status, asked)}
		if more != nil {
			a.Message, err = more(ctx, api)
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

func failed(s coverage.State, detail string) Answer {
	return Answer{Part: coverage.Part{State: s, Detail: detail}, Code: codes.Unavailable}
}

func skipped(s coverage.State, detail string) Answer {
	a := failed(s, detail)
	a.Skipped = true
	return a
}

// classify converts the error of a call to an answer with the matching coverage.
func (c *Client) classify(err error) Answer {
	st := status.FromContextError(err)
	if s, ok := status.FromError(err); ok {
		st = s
	}
	a := failed(coverage.Refused, st.Message())
	a.Code = st.Code()
	switch st.Code() {
	case codes.DeadlineExceeded:
		a.Part.State, a.Part.Detail = coverage.Timeout, "no answer in time"
	case codes.Canceled:
		a.Part.State, a.Part.Detail = coverage.Timeout, "the router stopped waiting for its answer"
	case codes.Unavailable:
		a.Part.State = coverage.Unreachable
	case codes.Unknown:
		a.Part.Detail = err.Error()
	}
	if OverLimit(err) {
		a.Code = codes.ResourceExhausted
		a.Limit = err
	}
	return a
}

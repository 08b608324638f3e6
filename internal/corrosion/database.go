package corrosion

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/jsonvalue"
)

// database is the agent or the node, as the source or the target. Its methods are safe for
// concurrent use.
type database interface {
	// String returns "Corrosion" or "Firebreak".
	String() string
	// query returns all rows of a SELECT. A *refusal says that the statement is wrong.
	query(context.Context, statement) ([][]record.Value, error)
	// exec runs one transaction, and returns how many rows each statement has changed. After
	// a *refusal, parts of it may succeed.
	exec(context.Context, []statement) ([]int64, error)
	// listen marks the keys of a table that change, until the stream fails.
	listen(context.Context, *table, *backlog) error
	// selectExpr returns the expression with which query returns a column without loss.
	// AnyText asks for a slower one that also returns text that is not UTF-8.
	selectExpr(column string, anyText bool) string
	// bind adds a value to a statement so that it arrives without loss.
	bind(*statement, record.Value)
}

// statement is SQL with its arguments.
type statement struct {
	sql  []byte
	args []record.Value
}

func sqlOf(text string, args ...record.Value) statement { return statement{[]byte(text), args} }

// add appends text, and the arguments of its parameters.
func (s *statement) add(text string, args ...record.Value) {
	s.sql, s.args = append(s.sql, text...), append(s.args, args...)
}

func (s *statement) join(other statement) { s.add(string(other.sql), other.args...) }

// size estimates the bytes of a statement in a JSON request, which is the larger form.
func (s statement) size() int {
	return len(s.sql) + len(jsonvalue.AppendRow(nil, s.args)) + 16*len(s.args)
}

// refusal says that a side has understood a request and refused it.
type refusal struct {
	reason   string
	timedOut bool // the request only took too long
}

func (r *refusal) Error() string { return r.reason }

// maxRequests limits the requests to one side, so that the sweeps of many tables
// leave readers for the side's own clients.
const maxRequests = 4

// limiter limits the number and the duration of requests.
type limiter struct {
	timeout time.Duration
	slots   chan struct{}
}

func newLimiter(timeout time.Duration) limiter {
	return limiter{timeout, make(chan struct{}, maxRequests)}
}

// do waits for a free slot, and then calls request with the time limit.
func (l limiter) do(ctx context.Context, request func(context.Context) error) error {
	select {
	case l.slots <- struct{}{}:
		defer func() { <-l.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	return request(ctx)
}

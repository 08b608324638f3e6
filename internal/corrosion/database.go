package corrosion

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/jsonvalue"
)

// side is a database that can be the source or the target. Its methods are safe for
// concurrent use.
type side interface {
	// String returns "Corrosion" or "Firebreak".
	String() string
	// query returns all rows of a SELECT. A *refusal says that the statement is wrong.
	query(context.Context, statement) ([][]record.Value, error)
	// exec runs one transaction. After a *refusal, parts of it may succeed.
	exec(context.Context, []statement) error
	// listen marks the keys of a table that change, until the stream fails.
	listen(context.Context, *table, *backlog) error
	// read returns the expression with which query returns a column exactly.
	read(column string) string
	// bind adds a value to a statement so that it arrives exactly.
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

// size returns about the bytes of a statement in a request of JSON, which is the larger form.
func (s statement) size() int {
	return len(s.sql) + len(jsonvalue.AppendRow(nil, s.args)) + 16*len(s.args)
}

// refusal says that a side has understood a request and refused it.
type refusal struct {
	why  string
	slow bool // the request only took too long
}

func (r *refusal) Error() string { return r.why }

// concurrent limits the requests to one side, so that the sweeps of many tables
// leave readers for the side's own clients.
const concurrent = 4

// gate limits the number and the duration of requests.
type gate struct {
	timeout time.Duration
	places  chan struct{}
}

func newGate(timeout time.Duration) gate { return gate{timeout, make(chan struct{}, concurrent)} }

// pass waits for a place, and then calls request with the time limit.
func (g gate) pass(ctx context.Context, request func(context.Context) error) error {
	select {
	case g.places <- struct{}{}:
		defer func() { <-g.places }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	return request(ctx)
}

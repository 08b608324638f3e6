package regionclient

import (
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

// Limits of one region's answer to a query that is not merged.
const (
	maxAnswerRows  = 100_000
	maxAnswerBytes = 32 << 20
)

// Receiver takes the rows of one gateway's answer.
type Receiver interface {
	Add(row []record.Value) error
	Finish() error
}

// SpooledRows is the receiver of a query that is not merged.
type SpooledRows struct {
	*spool.Rows
	size int // as on the wire, where small integers are shorter than in a spool
}

// SpoolIn returns a function that makes a SpooledRows for each attempt.
func SpoolIn(sp *spool.Spool) func() Receiver {
	return func() Receiver { return &SpooledRows{Rows: sp.NewRows()} }
}

// Add implements [Receiver]. It fails once the answer is over the limits.
func (r *SpooledRows) Add(row []record.Value) error {
	for _, v := range row {
		r.size += 2 + len(v.Data)
	}
	if r.Count() == maxAnswerRows || r.size > maxAnswerBytes {
		return status.Errorf(codes.ResourceExhausted, "the answer is over the router's limit of %d rows or %d bytes", maxAnswerRows, maxAnswerBytes)
	}
	return r.Rows.Add(row)
}

// Single returns the only value of the only row, if the answer has that shape.
func (a Answer) Single() (v record.Value, ok bool) {
	rows, ok := a.Rows.(*SpooledRows)
	if !ok || rows.Count() != 1 || len(a.Columns) != 1 {
		return v, false
	}
	err := rows.Each(func(row []record.Value) error {
		v = row[0]
		return nil
	})
	return v, err == nil
}

// OverLimit reports whether an error comes from the router's limits for statements.
func OverLimit(err error) bool {
	_, limit := errors.AsType[*mergedsql.LimitError](err)
	return limit || errors.Is(err, spool.ErrNoSpace)
}

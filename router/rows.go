package router

import (
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/reduce"
)

// Limits of one region's answer to a query that is not merged.
const (
	maxAnswerRows  = 100_000
	maxAnswerBytes = 32 << 20
)

// receiver takes the rows of one gateway's answer.
type receiver interface {
	Add(row []record.Value) error
	Finish() error
}

// answerRows is the receiver of a query that is not merged.
type answerRows struct {
	*spool.Rows
	size int // as on the wire, where small integers are shorter than in a spool
}

// spoolIn returns a function that makes an answerRows for each attempt.
func spoolIn(sp *spool.Spool) func() receiver {
	return func() receiver { return &answerRows{Rows: sp.NewRows()} }
}

func (r *answerRows) Add(row []record.Value) error {
	for _, v := range row {
		r.size += 2 + len(v.Data)
	}
	if r.Count() == maxAnswerRows || r.size > maxAnswerBytes {
		return status.Errorf(codes.ResourceExhausted, "the answer is over the router's limit of %d rows or %d bytes", maxAnswerRows, maxAnswerBytes)
	}
	return r.Rows.Add(row)
}

// single returns the only value of the only row, if the answer has that shape.
func (a answer) single() (v record.Value, ok bool) {
	rows, ok := a.rows.(*answerRows)
	if !ok || rows.Count() != 1 || len(a.columns) != 1 {
		return v, false
	}
	err := rows.Each(func(row []record.Value) error {
		v = row[0]
		return nil
	})
	return v, err == nil
}

// overLimit reports whether an error comes from the router's limits for statements.
func overLimit(err error) bool {
	_, limit := errors.AsType[*reduce.LimitError](err)
	return limit || errors.Is(err, spool.ErrNoSpace)
}

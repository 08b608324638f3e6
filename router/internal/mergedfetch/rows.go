package mergedfetch

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
)

// The limits of what one region sends for one statement.
const (
	maxRows        = 1_000_000 // as at a node
	maxBytes       = 64 << 20
	maxDefinitions = 1 << 20 // bytes
)

var errMalformed = errors.New("a row of its answer does not fit the request")

// Rows receives one gateway's answer to a request. Not safe for concurrent use.
type Rows struct {
	request     *Request
	definitions definitions
	tables      []*spool.Rows // one for each of request.tables

	count, size    int
	definitionSize int
}

// NewRows returns a receiver for one attempt at the request.
func (r *Request) NewRows(sp *spool.Spool) *Rows {
	rows := &Rows{request: r, definitions: definitions{}}
	for range r.tables {
		rows.tables = append(rows.tables, sp.NewRows())
	}
	return rows
}

// Add adds a row of the answer.
func (r *Rows) Add(row []record.Value) error {
	if len(row) < 2 || row[0].Type != record.Integer || row[0].Int < 0 || row[0].Int > int64(len(r.tables)) {
		return errMalformed
	}
	if row[0].Int == 0 {
		return r.addDefinition(row[1].Data)
	}
	rows := r.tables[row[0].Int-1]
	width := r.request.widths[row[0].Int-1]
	if len(row) <= width {
		return errMalformed
	}
	r.count++
	if r.count > maxRows || r.size > maxBytes {
		return &mergedsql.LimitError{
			Cause:  fmt.Sprintf("the rows that the statement reads in one region are over the limit of %d rows or %d MiB", maxRows, maxBytes>>20),
			Advice: "select fewer columns, compare a column with a constant in WHERE, or aggregate in each region with a query that is not merged",
		}
	}
	before := rows.Size()
	err := rows.Add(row[1 : 1+width])
	r.size += rows.Size() - before
	return err
}

func (r *Rows) addDefinition(text string) error {
	name, columns, err := parseDefinition(text)
	if err != nil {
		return fmt.Errorf("read the definition of a table: %w", err)
	}
	r.definitionSize += len(text)
	if _, asked := slices.BinarySearch(r.request.names, name); !asked || r.definitionSize > maxDefinitions {
		return errMalformed
	}
	r.definitions[name] = columns
	return nil
}

// Finish ends the answer.
func (r *Rows) Finish() (err error) {
	for _, rows := range r.tables {
		err = errors.Join(err, rows.Finish())
	}
	return err
}

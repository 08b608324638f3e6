package postgres

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"io"
	"os"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// resultMemory is the size from which on a result is kept in a file.
const resultMemory = 256 << 10

// Result holds the whole result of a statement until the client has read it. So a slow client
// occupies no connection to the database, an error comes before the first row, and a column's type
// can fit all of its values. Not safe for concurrent use.
type Result struct {
	dir    string
	budget *budget

	columns  []pgvalue.Column // with the types that are expected
	kinds    []pgvalue.Kinds  // of each column
	warnings []*sqlstate.Error
	regional bool // the first column is the region, which the rows do not store

	summed bool   // sum is wanted
	sum    uint64 // of the rows' hashes, so it does not depend on their order

	// A row is its length in four bytes, then its values.
	rows    int64
	buffer  []byte   // the rows after those in the file
	file    *os.File // nil while the result is small; it has no name
	written int64    // bytes in the file
	parts   []part   // one for each region

	reader  *bufio.Reader // of parts[0]; nil until next is called
	scratch []byte
}

// part is the rows of one region.
type part struct {
	region   string
	from, to int64
}

// SetColumns sets the names of the columns. Call it before Add.
func (r *Result) SetColumns(names []string) {
	r.columns, r.kinds = make([]pgvalue.Column, len(names)), make([]pgvalue.Kinds, len(names))
	for i, name := range names {
		r.columns[i].Name = name
	}
}

// Warn adds a warning for the client.
func (r *Result) Warn(w *sqlstate.Error) { r.warnings = append(r.warnings, w) }

// Add adds a row with a value for each column. Region is empty at a node.
func (r *Result) Add(region string, row []record.Value) error {
	start := len(r.buffer)
	if n := len(r.parts); n == 0 || r.parts[n-1].region != region {
		r.parts = append(r.parts, part{region: region, from: r.written + int64(start)})
	}
	r.buffer = append(r.buffer, 0, 0, 0, 0)
	for i, v := range row {
		r.kinds[i].Add(v)
		r.buffer = record.AppendValue(r.buffer, v)
	}
	binary.BigEndian.PutUint32(r.buffer[start:], uint32(len(r.buffer)-start-4))
	r.parts[len(r.parts)-1].to = r.written + int64(len(r.buffer))
	r.rows++
	if r.summed {
		r.sum += maphash.Comparable(rowSeed, [2]string{region, string(r.buffer[start:])})
	}
	if len(r.buffer) < resultMemory {
		return nil
	}
	return r.spill()
}

// spill moves the buffer to the file.
func (r *Result) spill() (err error) {
	if err := r.budget.reserve(int64(len(r.buffer))); err != nil {
		return err
	}
	r.written += int64(len(r.buffer))
	if r.file == nil {
		if r.file, err = os.CreateTemp(r.dir, "result-"); err == nil {
			err = os.Remove(r.file.Name())
		}
	}
	if err == nil {
		_, err = r.file.Write(r.buffer)
	}
	if r.buffer = r.buffer[:0]; err != nil {
		return sqlstate.OutOfResources.Errorf("the result does not fit in memory or on disk: %v", err).WithHint("Select fewer rows.")
	}
	return nil
}

// finish prepares the result for next. Regions come in the order of their names.
func (r *Result) finish() (err error) {
	slices.SortStableFunc(r.parts, func(a, b part) int { return cmp.Compare(a.region, b.region) })
	if r.file != nil {
		err = r.spill()
		r.buffer = nil
	}
	return err
}

func (r *Result) names() []string {
	names := make([]string, len(r.columns))
	for i, c := range r.columns {
		names[i] = c.Name
	}
	return names
}

// addRegionColumn puts a column with the region of each row in front.
func (r *Result) addRegionColumn() {
	r.columns = slices.Insert(r.columns, 0, regionColumn(r.columns))
	r.kinds, r.regional = slices.Insert(r.kinds, 0, 0), true
}

// describe returns the columns with types that fit their values.
func (r *Result) describe() []pgvalue.Column {
	columns := slices.Clone(r.columns)
	for i := range columns {
		columns[i].Type = r.kinds[i].Choose(columns[i].Type)
	}
	return columns
}

// next appends the values of the next row to row. It returns io.EOF after the last row.
func (r *Result) next(row []record.Value) ([]record.Value, error) {
	if len(r.parts) == 0 {
		return nil, io.EOF
	}
	p := &r.parts[0]
	if r.reader == nil {
		var all io.ReaderAt = bytes.NewReader(r.buffer)
		if r.file != nil {
			all = r.file
		}
		r.reader = bufio.NewReaderSize(io.NewSectionReader(all, p.from, p.to-p.from), int(min(p.to-p.from, 64<<10)))
	}
	if r.regional {
		row = append(row, record.Value{Type: record.Text, Data: p.region})
	}
	data, err := r.readRow()
	p.from += int64(4 + len(data))
	for data != "" && err == nil {
		var v record.Value
		v, data, err = record.CutValue(data)
		row = append(row, v)
	}
	if err != nil {
		return nil, sqlstate.Internal.Errorf("read the result from disk: %v", err)
	}
	if p.from == p.to {
		r.parts, r.reader = r.parts[1:], nil
	}
	return row, nil
}

func (r *Result) readRow() (string, error) {
	head, err := r.reader.Peek(4)
	if err != nil {
		return "", err
	}
	size := 4 + int(binary.BigEndian.Uint32(head))
	r.scratch = slices.Grow(r.scratch[:0], size)[:size]
	_, err = io.ReadFull(r.reader, r.scratch)
	return string(r.scratch[4:]), err
}

// all returns the remaining rows, unless they have more than limit bytes.
func (r *Result) all(limit int64) (rows [][]record.Value, err error) {
	if r.written > limit {
		return nil, sqlstate.OverLimit.Errorf("the size of the result is over the limit of %d MiB", limit>>20)
	}
	for {
		row, err := r.next(nil)
		if err == io.EOF {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
}

// close frees the file. R may be nil.
func (r *Result) close() {
	if r == nil {
		return
	}
	if r.file != nil {
		_ = r.file.Close() // nobody needs its content
	}
	r.budget.release(r.written)
	r.file, r.written, r.parts = nil, 0, nil
}

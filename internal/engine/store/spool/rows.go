package spool

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// chunkSize is the size at which a chunk ends.
const chunkSize = 32 << 10

// Rows is a list of rows, which all have the same number of values. Add them, call Finish, and read
// them until their spool is closed. Not safe for concurrent use.
type Rows struct {
	spool  *Spool
	width  int
	count  int
	size   int
	chunks []Chunk

	buffer   []byte // the rows that are in no chunk yet
	buffered int    // their number
}

// NewRows returns an empty list.
func (s *Spool) NewRows() *Rows { return &Rows{spool: s} }

// Add adds a copy of a row.
func (r *Rows) Add(row []record.Value) error {
	before := len(r.buffer)
	for _, v := range row {
		r.buffer = record.AppendValue(r.buffer, v)
	}
	r.width = len(row)
	r.size += len(r.buffer) - before
	r.count++
	r.buffered++
	if len(r.buffer) < chunkSize {
		return nil
	}
	return r.flush()
}

func (r *Rows) flush() error {
	if r.buffered == 0 {
		return nil
	}
	c, err := r.spool.store(r.buffer, r.buffered)
	if err != nil {
		return err
	}
	r.chunks = append(r.chunks, c)
	r.buffer = r.buffer[:0]
	r.buffered = 0
	return nil
}

// Finish makes the rows readable.
func (r *Rows) Finish() error {
	err := r.flush()
	r.buffer = nil
	return err
}

// Count returns the number of rows.
func (r *Rows) Count() int { return r.count }

// Size returns the bytes of the encoded rows.
func (r *Rows) Size() int { return r.size }

// Chunks returns where the rows are. No chunk is without rows.
func (r *Rows) Chunks() []Chunk { return r.chunks }

// Each calls fn with each row, until it fails. Fn may keep the values, but not the slice. It needs no
// Finish, and includes a row for which Add has found no space.
func (r *Rows) Each(fn func(row []record.Value) error) (err error) {
	row := make([]record.Value, r.width)
	var buffer []byte
	for _, c := range append(r.chunks, Chunk{Data: r.buffer, Rows: r.buffered}) {
		if c.File != nil {
			buffer = slices.Grow(buffer[:0], c.Size)[:c.Size]
			if _, err := c.File.ReadAt(buffer, c.Offset); err != nil {
				return fmt.Errorf("read temporary rows: %w", err)
			}
			c.Data = buffer
		}
		rest := string(c.Data)
		for range c.Rows {
			for i := range row {
				if row[i], rest, err = record.CutValue(rest); err != nil {
					return fmt.Errorf("read temporary rows: %w", err)
				}
			}
			if err := fn(row); err != nil {
				return err
			}
		}
	}
	return nil
}

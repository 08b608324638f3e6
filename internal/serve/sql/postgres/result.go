package postgres

import (
	"cmp"
	"hash/maphash"
	"io"
	"math"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite/mergedsql"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/pgvalue"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/postgres/sqlstate"
)

// resultMemory is the number of bytes that a result keeps in memory. The rest goes to a file.
const resultMemory = 256 << 10

// Result holds the whole result of a statement until the client has read it. So a slow client
// occupies no connection to the database, an error comes before the first row, and a column's type
// can fit all of its values. Not safe for concurrent use.
type Result struct {
	space    *spool.Space // of this result alone, so it tells the size of the file
	spool    *spool.Spool
	budget   *budget // limits the file
	reserved int64   // of budget

	columns  []pgvalue.Column // with the types that are expected
	kinds    []pgvalue.Kinds  // of each column
	warnings []*sqlstate.Error
	regional bool // the first column is the region, which the rows do not store

	summed bool   // sum is wanted
	sum    uint64 // of the rows' hashes, so it does not depend on their order

	rows  int64
	parts []mergedsql.Part // one for each region; all but the last are finished

	chunks []chunk // that next has not begun; set by finish
	region string  // of unread
	unread string  // the rest of the current chunk
}

// chunk is some rows of one region.
type chunk struct {
	spool.Chunk
	region string
}

func (s *session) newResult() *Result {
	space := &spool.Space{Dir: s.server.cfg.Dir, Limit: math.MaxInt64, Memory: resultMemory}
	return &Result{space: space, spool: space.Open(), budget: s.disk}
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
	if n := len(r.parts); n == 0 || r.parts[n-1].Label != region {
		if err := r.finishPart(); err != nil {
			return err
		}
		r.parts = append(r.parts, mergedsql.Part{Label: region, Rows: r.spool.NewRows()})
	}
	var encoded []byte
	for i, v := range row {
		r.kinds[i].Add(v)
		if r.summed {
			encoded = record.AppendValue(encoded, v)
		}
	}
	if r.summed {
		r.sum += maphash.Comparable(rowSeed, [2]string{region, string(encoded)})
	}
	r.rows++
	return cmp.Or(r.parts[len(r.parts)-1].Rows.Add(row), r.reserve())
}

// finishPart stores the buffered rows of the last part.
func (r *Result) finishPart() error {
	if len(r.parts) == 0 {
		return nil
	}
	return cmp.Or(r.parts[len(r.parts)-1].Rows.Finish(), r.reserve())
}

// reserve charges the growth of the file to the budget.
func (r *Result) reserve() (err error) {
	if more := r.space.Used() - r.reserved; more > 0 {
		if err = r.budget.reserve(more); err == nil {
			r.reserved += more
		}
	}
	return err
}

// finish prepares the result for next. Regions come in the order of their names.
func (r *Result) finish() error {
	err := r.finishPart()
	slices.SortStableFunc(r.parts, func(a, b mergedsql.Part) int { return cmp.Compare(a.Label, b.Label) })
	for _, p := range r.parts {
		for _, c := range p.Rows.Chunks() {
			r.chunks = append(r.chunks, chunk{c, p.Label})
		}
	}
	return err
}

// memory returns the bytes of the chunks that are not in the file.
func (r *Result) memory() (n int) {
	for _, c := range r.chunks {
		n += len(c.Data)
	}
	return n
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

// next appends the values of the next row to row, which is empty. It returns io.EOF after the last row.
func (r *Result) next(row []record.Value) (_ []record.Value, err error) {
	if r.unread == "" {
		if len(r.chunks) == 0 {
			return nil, io.EOF
		}
		err = r.readChunk()
	}
	if r.regional {
		row = append(row, record.Value{Type: record.Text, Data: r.region})
	}
	for len(row) < len(r.columns) && err == nil {
		var v record.Value
		v, r.unread, err = record.CutValue(r.unread)
		row = append(row, v)
	}
	if err != nil {
		return nil, sqlstate.Internal.Errorf("read the result from disk: %v", err)
	}
	return row, nil
}

func (r *Result) readChunk() (err error) {
	c := r.chunks[0]
	if c.File != nil {
		c.Data = make([]byte, c.Size)
		_, err = c.File.ReadAt(c.Data, c.Offset)
	}
	r.chunks = r.chunks[1:]
	r.region = c.region
	r.unread = string(c.Data)
	return err
}

// all returns the remaining rows, unless they have more than limit bytes.
func (r *Result) all(limit int64) (rows [][]record.Value, err error) {
	if r.reserved > limit {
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
	r.spool.Close()
	r.budget.release(r.reserved)
	r.reserved = 0
}

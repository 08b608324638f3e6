package dbfile

import (
	"unsafe"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/dbfile/native"
)

// Batch is the arguments of several runs of one statement. SQLite gets them in one call,
// as calls cost more than small rows do.
type Batch struct {
	args []byte
	runs int
}

// maxKept is the most memory that an empty batch keeps, in bytes.
const maxKept = 2 << 20

// Reset empties b, and keeps its memory unless that is large.
func (b *Batch) Reset() *Batch {
	if cap(b.args) > maxKept {
		b.args = nil
	}
	b.args, b.runs = b.args[:0], 0
	return b
}

// Add adds one run. Its arguments may come in several parts.
func (b *Batch) Add(parts ...[]record.Value) {
	b.args = AppendValues(b.args, parts...)
	b.runs++
}

// Len returns how many runs there are.
func (b *Batch) Len() int { return b.runs }

// BlobOrNull returns data as a value: NULL if it is empty. The value shares the memory of
// data.
func BlobOrNull(data []byte) record.Value {
	if len(data) == 0 {
		return record.Value{}
	}
	return record.Value{Type: record.Blob, Data: unsafe.String(unsafe.SliceData(data), len(data))}
}

// Many runs a kept statement for all of b, until a run fails. Done is how many did not.
func (c *Conn) Many(sql string, b *Batch) (rows native.Rows, done int, err error) {
	return c.many(sql, b.args, b.runs)
}

// AppendValues appends the encoding of values that SQLite gets as arguments.
func AppendValues(b []byte, parts ...[]record.Value) []byte {
	for _, vals := range parts {
		for _, v := range vals {
			b = record.AppendValue(b, v)
		}
	}
	return b
}

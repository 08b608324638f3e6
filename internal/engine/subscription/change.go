package subscription

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Kind is the kind of a change of a row.
type Kind byte

// The kinds of changes.
const (
	Insert Kind = iota + 1
	Update
	Delete
)

// String returns the name that clients get.
func (k Kind) String() string {
	switch k {
	case Insert:
		return "insert"
	case Update:
		return "update"
	case Delete:
		return "delete"
	}
	return "unknown"
}

// Row is a row of a query. It keeps its id as long as it is in the result. Ids are not
// reused.
type Row struct {
	ID    uint64
	Cells store.Row
}

// Change is one change of a query's result. Ids are consecutive. For a deleted row it has
// the last cells.
type Change struct {
	ID   uint64
	Kind Kind
	Row  Row
}

func (c Change) size() int { return 64 + sizeOf(c.Row.Cells) }

func sizeOf(cells []record.Value) int {
	n := 0
	for _, v := range cells {
		n += 48 + len(v.Data)
	}
	return n
}

// identityOf returns a string that identifies a list of values: their canonical encoding,
// or a hash of it if that is long.
func identityOf(values []record.Value) string {
	b := record.AppendValues([]byte{'v'}, values)
	if len(b) > maxIdentity {
		sum := sha256.Sum256(b)
		b = append(b[:0], 'h')
		b = append(b, sum[:]...)
	}
	return string(b)
}

const maxIdentity = 1 << 10

var errDamaged = errors.New("a saved record of a watched query is damaged")

func appendRow(b []byte, r Row) []byte {
	return record.AppendValues(binary.AppendUvarint(b, r.ID), r.Cells)
}

func readRow(b []byte) (Row, error) {
	id, n := binary.Uvarint(b)
	if n <= 0 {
		return Row{}, errDamaged
	}
	cells, err := readArgs(b[n:])
	if err != nil {
		return Row{}, errDamaged
	}
	return Row{id, cells}, nil
}

func appendChange(b []byte, c Change) []byte { return appendRow(append(b, byte(c.Kind)), c.Row) }

func readChange(id uint64, b []byte) (Change, error) {
	if len(b) == 0 || Kind(b[0]) < Insert || Kind(b[0]) > Delete {
		return Change{}, errDamaged
	}
	r, err := readRow(b[1:])
	return Change{ID: id, Kind: Kind(b[0]), Row: r}, err
}

// Compact combines the changes of each row into one, for readers that need only the
// outcome. The order is that of each row's last change. A row that was inserted and deleted
// is left out.
func Compact(changes []Change) []Change {
	if len(changes) == 1 {
		return changes
	}
	first := map[uint64]Kind{} // by row
	last := map[uint64]uint64{}
	for _, c := range changes {
		if _, ok := first[c.Row.ID]; !ok {
			first[c.Row.ID] = c.Kind
		}
		last[c.Row.ID] = c.ID
	}
	var out []Change
	for _, c := range changes {
		if last[c.Row.ID] != c.ID {
			continue
		}
		if first[c.Row.ID] == Insert {
			if c.Kind == Delete {
				continue
			}
			c.Kind = Insert
		}
		out = append(out, c)
	}
	return out
}

package native

/*
#include "table.h"
*/
import "C"

import (
	"runtime"
	"unsafe"

	"github.com/mattn/go-sqlite3"

	"github.com/firebreak-dev/firebreak/internal/engine/store/spool"
)

// The sources of a column, besides a position in the rows.
const (
	Label  = int(C.NATIVE_LABEL)  // the label of the row's part
	Absent = int(C.NATIVE_ABSENT) // the column has no values, and reading it is an error
)

// Table is a read-only virtual table.
type Table struct {
	Name        string
	Declaration string // a CREATE TABLE with its columns
	Sources     []int  // for each column: its position in the rows, Label or Absent
	Numeric     []bool // for each column: whether its affinity is numeric
	Parts       []Part // their rows have one value for each position in Sources

	// Describes makes a table without parts describe each of its scans. EXPLAIN shows the
	// description in the operand P4 of VFilter, as JSON.
	Describes bool
}

// Part is some of the rows of a table.
type Part struct {
	Label string
	Rows  *spool.Rows // finished
}

// AddTables adds tables to the connection of s. They use memory that is pinned with pins, so unpin
// it only after closing the connection.
func AddTables(s Stmt, tables []Table, pins *runtime.Pinner) error {
	for i, t := range tables {
		table := t.toC(pins)
		table.number = C.int(i)
		if rc := C.native_add_table(s.s, table); rc != 0 {
			return sqlite3.Error{Code: sqlite3.ErrNo(rc)}
		}
	}
	return nil
}

func (t Table) toC(pins *runtime.Pinner) *C.native_table {
	table := &C.native_table{name: pinString(pins, t.Name), declaration: pinString(pins, t.Declaration)}
	pins.Pin(table)
	if t.Describes {
		table.describes = 1
	}
	sources := make([]C.int, len(t.Sources))
	for i, source := range t.Sources {
		sources[i] = C.int(source)
		table.width = max(table.width, sources[i]+1)
	}
	var chunks []C.native_chunk
	for _, part := range t.Parts {
		label := pinString(pins, part.Label)
		for _, c := range part.Rows.Chunks() {
			chunk := C.native_chunk{
				data: (*C.uchar)(pin(pins, c.Data)), offset: C.longlong(c.Offset), size: C.uint(c.Size),
				first: table.rows, rows: C.uint(c.Rows), label: label,
			}
			if c.File != nil {
				chunk.file = C.int(c.File.Fd())
			}
			chunks = append(chunks, chunk)
			table.rows += chunk.rows
		}
	}
	table.sources = pin(pins, sources)
	table.numeric = (*C._Bool)(pin(pins, t.Numeric))
	table.chunks = pin(pins, chunks)
	table.chunk_count = C.uint(len(chunks))
	return table
}

func pin[T any](pins *runtime.Pinner, list []T) *T {
	if len(list) == 0 {
		return nil
	}
	pins.Pin(&list[0])
	return &list[0]
}

func pinString(pins *runtime.Pinner, s string) *C.char {
	return (*C.char)(unsafe.Pointer(pin(pins, append([]byte(s), 0))))
}

// Package csvfile reads tables in text files, plain or compressed with gzip, with
// commas, tabs, semicolons or bars between the fields.
// encoding/csv parses them; this package finds the header line and the separator.
// If a file can be read in two ways, Open names the option that decides.
package csvfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Options override what Open would detect.
type Options struct {
	Separator byte     // between fields; 0: detect it
	Columns   []string // names of the columns; nil: the header line has them
	Names     []string // names that the header line should contain; nil: any
	Literal   *bool    // quotes are ordinary characters; nil: they enclose fields, and Open refuses a doubtful file
	MaxRow    int      // limit for a row in bytes, so that an unclosed quote does not read the rest of the file into memory; 0: 4 MiB
}

// ErrNoNames says that the header line has none of the expected column names.
var ErrNoNames = errors.New("does not name the columns")

// Field is one cell of a row.
type Field struct {
	Text   string
	Quoted bool // an unquoted empty field is NULL, a quoted one is the empty string
}

// Row is one row of the file. Rows skips empty rows.
type Row struct {
	Line   int     // 1-based line at which the row begins
	Fields []Field // one per column
	Err    error   // why this row cannot be read; later rows may be readable
}

// File is an open table. Not safe for concurrent use.
type File struct {
	Columns   []string // names, without surrounding spaces
	Separator byte

	text    io.ReadSeeker
	literal bool // quotes are ordinary characters
	maxRow  int
	skip    int   // number of lines up to and including the header line
	indexes []int // for each column, the index of its field in a line; fields without a column name have none
}

// Rows calls fn for each row until fn fails. Each call of Rows starts at the
// first row.
func (f *File) Rows(fn func(Row) error) error {
	records, err := f.records(f.skip)
	for err == nil {
		var row Row
		row, err = records.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil || row.isEmpty() {
			continue
		}
		if row.Err == nil {
			row.Fields, row.Err = f.columnFields(row.Fields)
		}
		err = fn(row)
	}
	return err
}

func (r Row) isEmpty() bool {
	return r.Err == nil && !slices.ContainsFunc(r.Fields, func(f Field) bool { return f.Quoted || strings.TrimSpace(f.Text) != "" })
}

// columnFields returns the fields that belong to a column.
func (f *File) columnFields(fields []Field) ([]Field, error) {
	if f.repeatsHeader(fields) {
		return nil, errors.New("the line repeats the header")
	}
	width := f.indexes[len(f.indexes)-1] + 1
	if len(fields) < width {
		return nil, fmt.Errorf("the row has %d fields, want %d", len(fields), width)
	}
	out := make([]Field, 0, len(f.indexes))
	for i, field := range fields {
		switch {
		case len(out) < len(f.indexes) && f.indexes[len(out)] == i:
			out = append(out, field)
		case strings.TrimSpace(field.Text) == "":
		case i >= width:
			return nil, fmt.Errorf("the row has %d fields, want %d", len(fields), width)
		default:
			return nil, fmt.Errorf("field %d (%.40q) belongs to a column without a name", i+1, field.Text)
		}
	}
	return out, nil
}

// repeatsHeader reports whether a row consists of the column names, as in a
// file that was made by joining two files with headers.
func (f *File) repeatsHeader(fields []Field) bool {
	for i, place := range f.indexes {
		if place >= len(fields) || strings.TrimSpace(fields[place].Text) != f.Columns[i] {
			return false
		}
	}
	return len(f.indexes) > 1
}

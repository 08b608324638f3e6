// Package csvfile reads tables in text files with commas, tabs, semicolons or
// bars between the fields, as spreadsheets, databases and programs write them.
// It detects the format from the file: Excel's line "sep=", the names of the
// columns, the number of fields in a line. If a file can be read in two ways,
// Open refuses it and names the option that decides.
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
	Literal   *bool    // quotes are ordinary characters; nil: detect it
	MaxRow    int      // limit for a row in bytes, so that an unclosed quote does not read the rest of the file into memory; 0: 4 MiB
}

// ErrNoNames says that the header line has none of the expected column names.
var ErrNoNames = errors.New("does not name the columns")

// WidthError says that a row has too few fields or too many.
type WidthError struct{ Fields, Want int }

func (e *WidthError) Error() string { return fmt.Sprintf("%d fields, want %d", e.Fields, e.Want) }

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
	Literal   bool // quotes are ordinary characters

	text         io.ReadSeeker
	maxRow       int
	quotedHeader bool  // the header line begins with a quote
	skip         int   // number of lines up to and including the header line
	indexes      []int // for each column, the index of its field in a line; fields without a column name have none
}

// Rows calls fn for each row until fn fails. Each call of Rows starts at the
// first row.
func (f *File) Rows(fn func(Row) error) error {
	p, err := f.parser(f.Separator, f.Literal)
	if err != nil {
		return err
	}
	for {
		fields, line, err := p.record()
		var bad *syntaxError
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &bad):
			err = fn(Row{Line: line, Err: bad})
		case err != nil:
			return fmt.Errorf("line %d: %w", p.lines, err)
		case !slices.ContainsFunc(fields, func(f Field) bool { return f.Quoted || strings.TrimSpace(f.Text) != "" }):
			continue
		default:
			r := Row{Line: line}
			r.Fields, r.Err = f.columnFields(fields)
			err = fn(r)
		}
		if err != nil {
			return err
		}
	}
}

// columnFields returns the fields that belong to a column.
func (f *File) columnFields(fields []Field) ([]Field, error) {
	if f.repeatsHeader(fields) {
		return nil, errors.New("the line repeats the header")
	}
	width := f.indexes[len(f.indexes)-1] + 1
	if len(fields) < width {
		return nil, &WidthError{len(fields), width}
	}
	out := make([]Field, 0, len(f.indexes))
	for i, field := range fields {
		switch {
		case len(out) < len(f.indexes) && f.indexes[len(out)] == i:
			out = append(out, field)
		case strings.TrimSpace(field.Text) == "":
		case i >= width:
			return nil, &WidthError{len(fields), width}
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

func (f *File) parser(separator byte, literal bool) (*parser, error) {
	if _, err := f.text.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	p := newParser(f.text, separator, literal, f.maxRow)
	for range f.skip {
		if _, _, err := p.line(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

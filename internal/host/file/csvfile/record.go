package csvfile

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// records reads rows with encoding/csv. It hands that package one line at a
// time, and keeps the lines of the current row. They limit the row's size, and
// show what encoding/csv drops: quotes around a field, and "\r\n" within it.
type records struct {
	file    *File
	scanner *bufio.Scanner
	csv     *csv.Reader

	line   int      // number of the current row's first line
	lines  []string // of the current row, with their ends
	size   int      // of lines, in bytes
	unread string   // the part of the last line that csv has not read yet
}

// records returns the rows that follow the first skip lines.
func (f *File) records(skip int) (*records, error) {
	data, err := textfile.Unzip(f.text)
	if err != nil {
		return nil, err
	}
	r := &records{file: f, line: 1, scanner: bufio.NewScanner(textfile.Reader(data))}
	r.scanner.Buffer(nil, f.maxRow)
	r.scanner.Split(scanLineWithEnd)
	r.csv = csv.NewReader(r)
	r.csv.Comma = rune(f.Separator)
	r.csv.FieldsPerRecord = -1
	r.csv.ReuseRecord = true
	for range skip {
		if err := r.begin(); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func scanLineWithEnd(data []byte, atEOF bool) (int, []byte, error) {
	n, _, err := bufio.ScanLines(data, atEOF)
	if n == 0 {
		return 0, nil, err
	}
	return n, data[:n], err
}

// begin reads the first line of the next row.
func (r *records) begin() error {
	r.line += len(r.lines)
	r.lines = r.lines[:0]
	r.size = 0
	return r.scan()
}

// scan adds a line to the current row.
func (r *records) scan() error {
	more := r.scanner.Scan()
	r.size += len(r.scanner.Bytes())
	switch err := r.scanner.Err(); {
	case r.size > r.file.maxRow, errors.Is(err, bufio.ErrTooLong):
		return fmt.Errorf("line %d: the row is over the limit of %d bytes: check that its quotes are closed, and that lines end in \\n", r.line, r.file.maxRow)
	case err != nil, !more:
		return cmp.Or(err, io.EOF)
	}
	r.unread = r.scanner.Text()
	if len(r.lines) == 0 {
		r.unread = strings.TrimPrefix(r.unread, "\ufeff") // from files that were joined
	}
	r.lines = append(r.lines, r.unread)
	return nil
}

// Read serves r.csv.
func (r *records) Read(p []byte) (int, error) {
	if r.unread == "" {
		if err := r.scan(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// next returns the next row, which may be empty. An error ends the file.
func (r *records) next() (Row, error) {
	if err := r.begin(); err != nil {
		return Row{}, err
	}
	row := Row{Line: r.line}
	if text := strings.TrimRight(r.unread, "\r\n"); r.file.literal || text == "" {
		for field := range strings.SplitSeq(text, string(r.file.Separator)) {
			row.Fields = append(row.Fields, Field{Text: field})
		}
		return row, nil
	}
	texts, err := r.csv.Read()
	if bad, ok := errors.AsType[*csv.ParseError](err); ok {
		row.Err = fmt.Errorf(`bad CSV: %w: write "a ""b"" c" for a "b" c`, bad.Err)
		if len(r.lines) > 1 {
			row.Err = fmt.Errorf("%w; lines %d to %d are not read", row.Err, r.line, r.line+len(r.lines)-1)
		}
		return row, nil
	}
	if err != nil {
		return Row{}, err
	}
	row.Fields = make([]Field, len(texts))
	for i, text := range texts {
		row.Fields[i] = r.field(i, text)
	}
	return row, nil
}

// field completes field i of the current row. A line break in it stays as the
// file has it, unless the row ends in "\r\n": then a program has converted the
// whole file.
func (r *records) field(i int, text string) Field {
	first, _ := r.csv.FieldPos(0)
	line, column := r.csv.FieldPos(i)
	lines := r.lines[line-first:]
	if len(lines) > 1 && !strings.HasSuffix(lines[len(lines)-1], "\r\n") {
		parts := strings.Split(text, "\n")
		for j := range len(parts) - 1 {
			if strings.HasSuffix(lines[j], "\r\n") {
				parts[j] += "\r"
			}
		}
		text = strings.Join(parts, "\n")
	}
	return Field{Text: text, Quoted: strings.HasPrefix(lines[0][column-1:], `"`)}
}

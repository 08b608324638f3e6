package shell

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
)

// Mode is an output format.
type Mode string

// The output formats.
const (
	Table  Mode = "table"
	CSV    Mode = "csv"
	JSON   Mode = "json"
	Line   Mode = "line"
	NDJSON Mode = "ndjson"
)

// Modes lists the output formats.
func Modes() []string {
	return []string{string(Table), string(CSV), string(JSON), string(Line), string(NDJSON)}
}

// Set implements pflag.Value.
func (m *Mode) Set(s string) error {
	if !slices.Contains(Modes(), s) {
		return fmt.Errorf("want one of %s", strings.Join(Modes(), ", "))
	}
	*m = Mode(s)
	return nil
}

// String implements pflag.Value.
func (m *Mode) String() string { return string(*m) }

// Type implements pflag.Value.
func (*Mode) Type() string { return "mode" }

// Result is the result of one statement. Scripts rely on its keys.
type Result struct {
	Columns []string       `json:"columns"`
	Rows    []sqlvalue.Row `json:"rows"`
	*Write                 // nil for a read
}

// Write is what a statement has written. Its positions are as in [query.Written].
type Write struct {
	Affected int64    `json:"rows_affected"`
	Points   []string `json:"points,omitempty"`
	Standing []string `json:"standing,omitempty"`

	summary string // for people
}

// print prints a result. Except in JSON, the summary of a write goes to standard error.
func (s *shell) print(r Result) (err error) {
	switch s.Mode {
	case JSON:
		r.Columns, r.Rows = append([]string{}, r.Columns...), append([]sqlvalue.Row{}, r.Rows...) // never null
		return encode(s.Out, r)
	case NDJSON:
		return printNDJSON(s.Out, r)
	case CSV:
		err = printCSV(s.Out, r)
	case Line:
		printLine(s.Out, r)
	default:
		err = printTable(s.Out, r)
	}
	if err == nil && r.Write != nil {
		fmt.Fprintln(s.Err, r.summary)
	}
	return err
}

func printNDJSON(w io.Writer, r Result) error {
	if len(r.Columns) > 0 {
		if err := encode(w, map[string]any{"columns": r.Columns}); err != nil {
			return err
		}
	}
	for _, row := range r.Rows {
		if err := encode(w, map[string]any{"row": row}); err != nil {
			return err
		}
	}
	if r.Write == nil {
		return nil
	}
	return encode(w, r.Write)
}

func encode(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printCSV prints CSV that 'firebreak import csv' can read: see [sqlvalue.Field].
func printCSV(w io.Writer, r Result) error {
	out := bufio.NewWriter(w)
	printFields(out, r, ",", sqlvalue.Field)
	return out.Flush()
}

// printFields prints a line with the names of the columns, and one for each row.
func printFields(w io.Writer, r Result, separator string, format func(record.Value) string) {
	if len(r.Columns) == 0 {
		return
	}
	var header sqlvalue.Row
	for _, name := range r.Columns {
		header = append(header, record.Of(name))
	}
	for _, row := range append([]sqlvalue.Row{header}, r.Rows...) {
		fields := make([]string, len(row))
		for i, v := range row {
			fields[i] = format(v)
		}
		fmt.Fprintln(w, strings.Join(fields, separator))
	}
}

func printLine(w io.Writer, r Result) {
	width := 0
	for _, c := range r.Columns {
		width = max(width, len(c))
	}
	for i, row := range r.Rows {
		if i > 0 {
			fmt.Fprintln(w)
		}
		for j, v := range row {
			fmt.Fprintf(w, "%*s = %s\n", width, printable.Text(r.Columns[j]), printable.Text(sqlvalue.Text(v)))
		}
	}
}

func printTable(w io.Writer, r Result) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	printFields(t, r, "\t", func(v record.Value) string { return printable.Text(sqlvalue.Text(v)) })
	return t.Flush()
}

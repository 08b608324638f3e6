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
	"github.com/firebreak-dev/firebreak/internal/host/printable"
	"github.com/firebreak-dev/firebreak/internal/ops/cell"
)

// Value is one value of a row.
type Value = cell.Value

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

// Printed is a result in mode json. Scripts rely on its keys.
type Printed struct {
	Columns  []string  `json:"columns"`
	Rows     [][]Value `json:"rows"`
	Affected *int64    `json:"rows_affected,omitempty"` // set by writes
	Points   []string  `json:"points,omitempty"`
	Standing []string  `json:"standing,omitempty"`
}

// print prints a result. Except in JSON, the summary of a write goes to
// standard error.
func (s *shell) print(r Result) error {
	switch s.Mode {
	case JSON:
		p := Printed{Columns: append([]string{}, r.Columns...), Rows: append([][]Value{}, r.Rows...), Points: r.Points, Standing: r.Standing}
		if r.Wrote {
			p.Affected = &r.Affected
		}
		return encode(s.Out, p)
	case NDJSON:
		return s.printLines(r)
	case CSV:
		if err := printCSV(s.Out, r); err != nil {
			return err
		}
	case Line:
		printLine(s.Out, r)
	default:
		if err := printTable(s.Out, r); err != nil {
			return err
		}
	}
	if r.Wrote {
		fmt.Fprintln(s.Err, WriteSummary(r.Affected, r.Points, r.Standing))
	}
	return nil
}

// WriteSummary describes the result of a write for people.
func WriteSummary(rows int64, points, standing []string) string {
	text := fmt.Sprintf("%d rows affected", rows)
	switch {
	case len(points) > 0:
		text += ", written as " + strings.Join(points, " ")
	case len(standing) > 0:
		text += ", nothing changed: as in " + strings.Join(standing, " ")
	}
	return text
}

func encode(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func (s *shell) printLines(r Result) error {
	if len(r.Columns) > 0 {
		if err := encode(s.Out, map[string]any{"columns": r.Columns}); err != nil {
			return err
		}
	}
	for _, row := range r.Rows {
		if err := encode(s.Out, map[string]any{"row": row}); err != nil {
			return err
		}
	}
	if !r.Wrote {
		return nil
	}
	return encode(s.Out, struct {
		Affected int64    `json:"rows_affected"`
		Points   []string `json:"points,omitempty"`
		Standing []string `json:"standing,omitempty"`
	}{r.Affected, r.Points, r.Standing})
}

// printCSV prints CSV that 'firebreak import csv' can read: see [Value.Field].
func printCSV(w io.Writer, r Result) error {
	if len(r.Columns) == 0 {
		return nil
	}
	out := bufio.NewWriter(w)
	line := func(n int, field func(i int) string) {
		for i := range n {
			if i > 0 {
				_ = out.WriteByte(',')
			}
			_, _ = out.WriteString(field(i))
		}
		_ = out.WriteByte('\n')
	}
	line(len(r.Columns), func(i int) string { return Value{Type: record.Text, Data: r.Columns[i]}.Field() })
	for _, row := range r.Rows {
		line(len(row), func(i int) string { return row[i].Field() })
	}
	return out.Flush()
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
			fmt.Fprintf(w, "%*s = %s\n", width, printable.Text(r.Columns[j]), printable.Text(v.Text()))
		}
	}
}

func printTable(w io.Writer, r Result) error {
	if len(r.Columns) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	line := func(n int, text func(i int) string) {
		for i := range n {
			if i > 0 {
				fmt.Fprint(t, "\t")
			}
			fmt.Fprint(t, printable.Text(text(i)))
		}
		fmt.Fprintln(t)
	}
	line(len(r.Columns), func(i int) string { return r.Columns[i] })
	for _, row := range r.Rows {
		line(len(row), func(i int) string { return row[i].Text() })
	}
	return t.Flush()
}

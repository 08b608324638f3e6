package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/firebreak-dev/firebreak/internal/ops/cell"
)

// format is the output format of an answer.
type format string

const (
	formatTable  format = "table"  // for people; may change between versions
	formatJSON   format = "json"   // one document, on one line
	formatNDJSON format = "ndjson" // one document per line, printed as it arrives
)

func formats() []string {
	return []string{string(formatTable), string(formatJSON), string(formatNDJSON)}
}

// Set implements pflag.Value.
func (f *format) Set(s string) error {
	switch v := format(s); v {
	case formatTable, formatJSON, formatNDJSON:
		*f = v
		return nil
	}
	return fmt.Errorf("want table, json or ndjson")
}

// String implements pflag.Value.
func (f *format) String() string { return string(*f) }

// Type implements pflag.Value.
func (*format) Type() string { return "format" }

// jsonFlag is the flag --json, which sets the format.
type jsonFlag struct{ *format }

// Set implements pflag.Value.
func (f jsonFlag) Set(text string) error {
	on, err := strconv.ParseBool(text)
	if err == nil && on {
		*f.format = formatJSON
	}
	return err
}

// Type implements pflag.Value. For the type bool, the flag takes no value.
func (jsonFlag) Type() string { return "bool" }

// String implements pflag.Value.
func (jsonFlag) String() string { return "false" }

// json prints v as one line of JSON.
func (e *env) json(v any) error {
	enc := json.NewEncoder(e.out)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// table prints rows in columns under a heading. Line breaks become semicolons.
func (e *env) table(heading []string, rows [][]string) error {
	return e.columns(heading, rows, cell.OneLine)
}

// values prints a table of stored values. It escapes line breaks, so that the
// values are exact.
func (e *env) values(heading []string, rows [][]string) error {
	return e.columns(heading, rows, cell.Printable)
}

func (e *env) columns(heading []string, rows [][]string, show func(string) string) error {
	w := tabwriter.NewWriter(e.out, 0, 0, 2, ' ', 0)
	for _, r := range append([][]string{slices.Clone(heading)}, rows...) {
		for i, text := range r {
			r[i] = show(text)
		}
		fmt.Fprintln(w, strings.Join(r, "\t"))
	}
	return w.Flush()
}

// note prints a line to standard error.
func (e *env) note(format string, args ...any) {
	fmt.Fprintln(e.err, cell.OneLine(fmt.Sprintf(format, args...)))
}

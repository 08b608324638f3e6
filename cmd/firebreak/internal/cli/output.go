package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// The output formats of an answer.
const (
	formatTable  = "table"  // for people; may change between versions
	formatJSON   = "json"   // one document, on one line
	formatNDJSON = "ndjson" // one document per line, printed as it arrives
)

// printer writes answers in the format that the user has chosen. Only this file asks which one that
// is.
type printer struct {
	out, err io.Writer
	format   string
}

// text prints an answer for people.
type text func() error

// print prints an answer: the document as JSON, or the text.
func (p *printer) print(document any, forPeople text) error {
	return p.printList(document, []any{document}, forPeople)
}

// printList prints an answer that ndjson splits into lines. A nil document prints nothing.
func (p *printer) printList(document any, lines []any, forPeople text) error {
	switch p.format {
	case formatTable:
		return forPeople()
	case formatJSON:
		lines = []any{document}
	}
	for _, line := range lines {
		if line == nil {
			continue
		}
		if err := p.json(line); err != nil {
			return err
		}
	}
	return nil
}

// linesOf returns the items of a list as lines for printList.
func linesOf[T any](items []T) []any {
	lines := make([]any, len(items))
	for i, item := range items {
		lines[i] = item
	}
	return lines
}

// forPeople reports whether answers are printed as text.
func (p *printer) forPeople() bool { return p.format == formatTable }

// line returns a text of one line.
func (p *printer) line(format string, args ...any) text {
	return func() error {
		_, err := fmt.Fprintf(p.out, format+"\n", args...)
		return err
	}
}

// json prints v as one line of JSON.
func (p *printer) json(v any) error {
	enc := json.NewEncoder(p.out)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// table prints rows in columns under a heading. Line breaks become semicolons.
func (p *printer) table(heading []string, rows [][]string) error {
	return p.columns(heading, rows, printable.Line)
}

// values prints a table of stored values. It escapes line breaks, so that the
// values are exact.
func (p *printer) values(heading []string, rows [][]string) error {
	return p.columns(heading, rows, printable.Text)
}

func (p *printer) columns(heading []string, rows [][]string, show func(string) string) error {
	w := tabwriter.NewWriter(p.out, 0, 0, 2, ' ', 0)
	for _, r := range append([][]string{slices.Clone(heading)}, rows...) {
		for i, text := range r {
			r[i] = show(text)
		}
		fmt.Fprintln(w, strings.Join(r, "\t"))
	}
	return w.Flush()
}

// note prints a line to standard error.
func (p *printer) note(format string, args ...any) {
	fmt.Fprintln(p.err, printable.Line(fmt.Sprintf(format, args...)))
}

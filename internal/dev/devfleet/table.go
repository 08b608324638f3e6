package devfleet

import (
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// WriteTable prints rows as a Markdown table with aligned columns. The first row is its header.
func WriteTable(w io.Writer, rows [][]string) error {
	var widths []int
	for _, cells := range rows {
		for i, cell := range cells {
			if i == len(widths) {
				widths = append(widths, 1)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	for n, cells := range rows {
		for i, cell := range cells {
			fmt.Fprintf(&b, "| %-*s ", widths[i], cell)
		}
		b.WriteString("|\n")
		if n == 0 {
			for _, width := range widths {
				b.WriteString("|" + strings.Repeat("-", width+2))
			}
			b.WriteString("|\n")
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// OutOf returns a cell such as "2 of 30".
func OutOf(some, all int) string { return fmt.Sprintf("%d of %d", some, all) }

// Plural returns a count with its noun: "1 router", "2 routers".
func Plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

package lab

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// WriteTable prints rows as a Markdown table with aligned columns. The first row is its head.
func WriteTable(w io.Writer, rows [][]string) error {
	tw := tabwriter.NewWriter(w, 0, 0, 1, ' ', 0)
	for i, cells := range rows {
		fmt.Fprintf(tw, "| %s\t|\n", strings.Join(cells, "\t| "))
		if i == 0 {
			fmt.Fprintln(tw, strings.Join(slices.Repeat([]string{"|---\t"}, len(cells)), "")+"|")
		}
	}
	return tw.Flush()
}

// OutOf returns a cell such as "2 of 30".
func OutOf(some, all int) string { return fmt.Sprintf("%d of %d", some, all) }

package devcmd

import (
	"fmt"
	"io"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/session"
)

// table prints a comparison.
type table session.Comparison

// row is one line of a table.
type row struct {
	what string
	cell func(session.Side) string
}

// write prints the table in the form of Markdown.
func (t table) write(w io.Writer) error {
	title := fmt.Sprintf("%s, %d regions × %d workers", t.Fault, t.Regions, t.Workers)
	head, rows := []string{title, "two levels", "one flat cluster"}, t.nodeRows()
	if t.OfEdges {
		title = fmt.Sprintf("%s, %d edges", t.Fault, t.TwoLevels.Edges)
		head, rows = []string{title, "two levels, canaries", "one flat cluster, no canaries"}, edgeRows()
	}
	if t.TwoLevels.Deploy != nil {
		rows = deployRows()
	}
	cells := [][]string{head}
	for _, row := range rows {
		cells = append(cells, []string{row.what, row.cell(t.TwoLevels), row.cell(t.Flat)})
	}
	return devfleet.WriteTable(w, cells)
}

// nodeRows are the rows for a fault of region nodes.
func (t table) nodeRows() []row {
	rows := []row{
		{"region nodes affected", func(s session.Side) string { return devfleet.OutOf(s.Touched, s.Nodes) }},
		{"rows written", func(s session.Side) string { return fmt.Sprint(s.Rows) }},
		{"bytes between region nodes", func(s session.Side) string { return size(s.Bytes) }},
		{"restarts", func(s session.Side) string { return fmt.Sprint(s.Restarts) }},
	}
	if t.TwoLevels.Withheld+t.Flat.Withheld > 0 {
		withholding := func(s session.Side) string { return devfleet.OutOf(s.Withheld, s.Nodes) }
		rows = append(rows, row{"nodes unable to apply a row", withholding})
	}
	return append(rows, row{"failed requests", served})
}

// edgeRows are the rows for a fault of edges. The last two show whether other apps were late.
func edgeRows() []row {
	return []row{
		{"edges lost", func(s session.Side) string { return devfleet.OutOf(s.Lost, s.Edges) }},
		{"failed requests", served},
		{"of those, at working edges", func(s session.Side) string { return fmt.Sprint(s.Failed - s.AtLost) }},
		{"requests sent to stopped machines", func(s session.Side) string { return fmt.Sprint(s.Stopped) }},
	}
}

// deployRows are the rows for a bad deploy.
func deployRows() []row {
	return []row{
		{"failed requests elsewhere, edge with a home", func(s session.Side) string {
			return devfleet.OutOf(s.Deploy.FailedWithHome, s.Deploy.Requests)
		}},
		{"failed requests elsewhere, edge without one", func(s session.Side) string {
			return devfleet.OutOf(s.Deploy.FailedWithoutHome, s.Deploy.Requests)
		}},
	}
}

// served says how many requests failed, if there were any.
func served(s session.Side) string {
	if s.Requests == 0 {
		return "no requests served"
	}
	return devfleet.OutOf(s.Failed, s.Requests)
}

// size is a number of bytes that is easy to read.
func size(n int64) string {
	switch {
	case n >= 10<<20:
		return fmt.Sprintf("%d MiB", n>>20)
	case n >= 10<<10:
		return fmt.Sprintf("%d KiB", n>>10)
	}
	return fmt.Sprintf("%d B", n)
}

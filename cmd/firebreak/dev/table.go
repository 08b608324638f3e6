package dev

import (
	"fmt"
	"io"

	"github.com/firebreak-dev/firebreak/internal/lab"
)

// side is what a fault did to one federation.
type side struct {
	Nodes    int   `json:"nodes"`             // of regions, all in all
	Touched  int   `json:"nodes_touched"`     // region nodes that took rows of the faulted workers, or ended
	Rows     int64 `json:"rows_written"`      // rows of the faulted workers that nodes took, in all
	Bytes    int64 `json:"bytes"`             // between region nodes, from the fault to the end of the check
	Restarts int64 `json:"restarts"`          // of region nodes
	Withheld int   `json:"nodes_withholding"` // region nodes that could not show a record
	Requests int   `json:"requests"`          // through the edges
	Failed   int   `json:"requests_failed"`

	Edges    int  `json:"edges"`
	Lost     int  `json:"edges_lost"`                    // that hung or crashed
	AtLost   int  `json:"requests_failed_at_lost_edges"` // among Failed
	Stopped  int  `json:"tries_of_stopped_machines"`     // that had stopped over 2 s before
	Canaries bool `json:"canaries"`                      // the router had them
}

// table shows what one fault did to two federations of the same nodes: one of two levels, and
// one that is flat.
type table struct {
	Fault     string  `json:"fault"`
	Regions   int     `json:"regions"`
	Workers   int     `json:"workers"` // of each region
	Seed      uint64  `json:"seed"`
	Duration  float64 `json:"duration_s"`
	Version   string  `json:"version"`
	TwoLevels side    `json:"two_levels"`
	Flat      side    `json:"flat"`

	ofEdges bool // the fault is about edges, and the flat federation had no canaries
}

// row is one line of a table.
type row struct {
	what string
	cell func(side) string
}

// write prints the table in the form of Markdown.
func (t table) write(w io.Writer) error {
	head, rows := []string{fmt.Sprintf("%s, %d regions × %d workers", t.Fault, t.Regions, t.Workers), "two levels", "one flat cluster"}, t.nodeRows()
	if t.ofEdges {
		head, rows = []string{fmt.Sprintf("%s, %d edges", t.Fault, t.TwoLevels.Edges), "two levels, canaries", "one flat cluster, no canaries"}, edgeRows()
	}
	cells := [][]string{head}
	for _, row := range rows {
		cells = append(cells, []string{row.what, row.cell(t.TwoLevels), row.cell(t.Flat)})
	}
	return lab.WriteTable(w, cells)
}

// nodeRows are the rows for a fault of region nodes.
func (t table) nodeRows() []row {
	rows := []row{
		{"region nodes touched", func(s side) string { return lab.OutOf(s.Touched, s.Nodes) }},
		{"rows written", func(s side) string { return fmt.Sprint(s.Rows) }},
		{"bytes between region nodes", func(s side) string { return size(s.Bytes) }},
		{"restarts", func(s side) string { return fmt.Sprint(s.Restarts) }},
	}
	if t.TwoLevels.Withheld+t.Flat.Withheld > 0 {
		rows = append(rows, row{"nodes that withhold a row", func(s side) string { return lab.OutOf(s.Withheld, s.Nodes) }})
	}
	return append(rows, row{"failed requests", served})
}

// edgeRows are the rows for a fault of edges. The last two show whether other apps were late.
func edgeRows() []row {
	return []row{
		{"edges lost", func(s side) string { return lab.OutOf(s.Lost, s.Edges) }},
		{"failed requests", served},
		{"of them at edges that still ran", func(s side) string { return fmt.Sprint(s.Failed - s.AtLost) }},
		{"tries of machines that had stopped", func(s side) string { return fmt.Sprint(s.Stopped) }},
	}
}

// served says how many requests failed, if there were any.
func served(s side) string {
	if s.Requests == 0 {
		return "nothing was served"
	}
	return lab.OutOf(s.Failed, s.Requests)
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

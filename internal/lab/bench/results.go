package bench

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Results are those of one run.
type Results struct {
	Machine Machine  `json:"machine"`
	Benches []Result `json:"benches"`
}

// Machine says where and when a run was, and of which commit.
type Machine struct {
	Date   string `json:"date"`
	Commit string `json:"commit"`
	CPU    string `json:"cpu"`
	CPUs   int    `json:"cpus"`
	Load   string `json:"load"` // averages of 1, 5 and 15 minutes before the run
	Go     string `json:"go"`
	SQLite string `json:"sqlite"`

	Program string `json:"program,omitempty"` // path and version of Config.Program
}

// Result is what one bench found.
type Result struct {
	Name    string   `json:"name"`
	About   string   `json:"about"`
	Seconds int      `json:"seconds"`
	Failure string   `json:"failure,omitempty"` // why there are no figures
	Figures []Figure `json:"figures,omitempty"`
	Notes   []string `json:"notes,omitempty"`
}

// rows returns a row of cells for each figure.
func (r Results) rows() [][]string {
	var out [][]string
	for _, b := range r.Benches {
		if b.Failure != "" {
			out = append(out, []string{b.Name, b.Failure, "", "", "failed"})
		}
		name := b.Name
		for _, f := range b.Figures {
			out = append(out, []string{name, f.Name, f.text(), f.Target.String(), f.Verdict})
			name = ""
		}
	}
	return out
}

var header = []string{"bench", "figure", "value", "target", "verdict"}

func (m Machine) String() string {
	text := fmt.Sprintf("%s, commit %s, %d × %s, load %s, %s, SQLite %s", m.Date, m.Commit, m.CPUs, m.CPU, m.Load, m.Go, m.SQLite)
	if m.Program != "" {
		text += "\nFleets ran " + m.Program + ". Clients and benches without a fleet ran the commit above."
	}
	return text
}

// legend explains the verdicts and the method.
const legend = `Verdicts:
  met       the value reaches its target
  close     it misses by at most 10 %, the normal difference between two runs
  short by  it misses by this percentage or factor
Method:
  Ratios (×) compare the CPU time of two ways to do the same work. The two take
  turns in short blocks; the table shows the median and its 95 % interval.
  Percentiles cover all samples, each counted from when its operation was due,
  so other work on this machine raises them. Fleets run on this machine, with
  one process per node.
`

// Print writes a table for a terminal, followed by the notes and the legend.
func (r Results) Print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{header}, r.rows()...) {
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	for _, b := range r.Benches {
		for _, n := range b.Notes {
			fmt.Fprintf(w, "%s: %s\n", b.Name, n)
		}
	}
	_, err := fmt.Fprintf(w, "%v\n\n%s", r.Machine, legend)
	return err
}

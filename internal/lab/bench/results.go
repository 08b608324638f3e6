package bench

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/google/renameio/v2"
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

// Merge returns r with the benches of a later run in place of its own, in the order of all. Each
// of those gets a note that says when and where it ran.
func (r Results) Merge(later Results, all []Bench) Results {
	out := Results{Machine: r.Machine}
	for _, b := range all {
		named := func(x Result) bool { return x.Name == b.Name }
		if i := slices.IndexFunc(later.Benches, named); i >= 0 {
			x := later.Benches[i]
			x.Notes = append(slices.Clone(x.Notes), "measured apart from the others, "+later.Machine.String())
			out.Benches = append(out.Benches, x)
		} else if i := slices.IndexFunc(r.Benches, named); i >= 0 {
			out.Benches = append(out.Benches, r.Benches[i])
		}
	}
	return out
}

// Load reads results.
func Load(path string) (r Results, err error) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	if err != nil {
		return r, fmt.Errorf("results %s: %w (restore the file from git, or run all benches)", path, err)
	}
	return r, nil
}

// Save writes results in place of those that the file has.
func (r Results) Save(path string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = renameio.WriteFile(path, append(data, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("write results: %w", err)
	}
	return nil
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
	return fmt.Sprintf("%s, commit %s, %d × %s, load %s, %s, SQLite %s", m.Date, m.Commit, m.CPUs, m.CPU, m.Load, m.Go, m.SQLite)
}

// Print writes a table for a terminal.
func (r Results) Print(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{header}, r.rows()...) {
		fmt.Fprintln(t, strings.Join(row, "\t"))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, b := range r.Benches {
		for _, n := range b.Notes {
			fmt.Fprintf(w, "%s: %s\n", b.Name, n)
		}
	}
	_, err := fmt.Fprintln(w, r.Machine)
	return err
}

// Markdown returns the same table for a document.
func (r Results) Markdown() string {
	var b strings.Builder
	for _, row := range append([][]string{header, {"---", "---", "---", "---", "---"}}, r.rows()...) {
		fmt.Fprintf(&b, "|%s|\n", strings.Join(row, "|"))
	}
	b.WriteByte('\n')
	for _, x := range r.Benches {
		for _, n := range x.Notes {
			fmt.Fprintf(&b, "- %s: %s.\n", x.Name, n)
		}
	}
	fmt.Fprintf(&b, "- %s.\n", r.Machine)
	return b.String()
}

// Splice returns doc with text between the lines "<!-- results -->" and
// "<!-- end results -->".
func Splice(doc, text string) (string, error) {
	const begin, end = "<!-- results -->\n", "<!-- end results -->\n"
	head, rest, ok := strings.Cut(doc, begin)
	_, tail, closed := strings.Cut(rest, end)
	if !ok || !closed {
		return "", fmt.Errorf("want the lines %q and %q", strings.TrimSpace(begin), strings.TrimSpace(end))
	}
	return head + begin + text + end + tail, nil
}

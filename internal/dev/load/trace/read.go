package trace

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/csvfile"
	"github.com/firebreak-dev/firebreak/internal/host/file/textfile"
)

// The limits of a file.
const (
	MaxMachines = 1_000_000
	MaxLine     = 1 << 20 // bytes of one row, quoted line breaks included
)

// Error is a problem in a trace file, with its line.
type Error struct {
	File   string
	Line   int // zero if the file cannot be read as a table; Reason may then name a line
	Reason string
}

// Error gives file:line: reason.
func (e *Error) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Reason
	}
	return fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Reason)
}

// Open reads a trace file, plain or gzip, with commas, tabs or semicolons. What
// is wrong with its content is an *Error.
func Open(path string, cols Columns) ([]Machine, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("trace: %w", err)
	}
	defer f.Close()
	return Read(f, path, cols)
}

// Read reads a whole trace, row by row. Name stands for the file in errors.
func Read(r io.Reader, name string, cols Columns) ([]Machine, error) {
	rd := &reader{name: name, first: map[fleet.MachineID]int{}}
	text, done, err := textfile.Seekable(r)
	if err != nil {
		return nil, rd.fail("%v", err)
	}
	defer func() { _ = done() }()
	around := false // quotes are not part of a value
	file, err := csvfile.Open(text, csvfile.Options{Names: []string{cols.ID, cols.App, cols.Create, cols.Delete}, Literal: &around, MaxRow: MaxLine})
	if errors.Is(err, csvfile.ErrNoNames) {
		return nil, rd.fail("%v: if they have other names, give them with --trace-columns", err)
	}
	if err != nil {
		return nil, rd.fail("%v", err)
	}
	rd.line = 1
	if err := rd.header(file.Columns, cols); err != nil {
		return nil, err
	}
	var out []Machine
	err = file.Rows(func(row csvfile.Row) error {
		rd.line = row.Line
		m, err := rd.machine(row)
		if err == nil && len(out) == MaxMachines {
			err = rd.fail("the trace has more than %d machines", MaxMachines)
		}
		out = append(out, m)
		return err
	})
	var bad *Error
	switch {
	case errors.As(err, &bad):
		return nil, bad
	case err != nil:
		return nil, &Error{File: name, Reason: err.Error()}
	case len(out) == 0:
		rd.line++
		return nil, rd.fail("the trace has no rows")
	}
	return out, nil
}

// reader reads one file. Line is where the row in hand begins.
type reader struct {
	name  string
	line  int
	index [4]int // of id, app, create, delete
	first map[fleet.MachineID]int
}

func (r *reader) fail(format string, args ...any) error {
	return &Error{File: r.name, Line: r.line, Reason: fmt.Sprintf(format, args...)}
}

func (r *reader) header(header []string, cols Columns) error {
	var problems []string
	for i, want := range []string{cols.ID, cols.App, cols.Create, cols.Delete} {
		r.index[i] = -1
		for j, name := range header {
			if !strings.EqualFold(name, want) {
				continue
			}
			if r.index[i] >= 0 {
				problems = append(problems, fmt.Sprintf("two columns are named %q", want))
			}
			r.index[i] = j
		}
		if r.index[i] < 0 {
			problems = append(problems, fmt.Sprintf("no column %q", want))
		}
	}
	if problems == nil {
		return nil
	}
	return r.fail("%s; the columns are %s", strings.Join(problems, "; "), strings.Join(header, ", "))
}

func (r *reader) machine(row csvfile.Row) (Machine, error) {
	if row.Err != nil {
		return Machine{}, r.fail("%v", row.Err)
	}
	field := func(i int) string { return row.Fields[r.index[i]].Text }
	m := Machine{ID: fleet.MachineID(strings.Clone(field(0))), App: fleet.App(strings.Clone(strings.TrimSpace(field(1)))), Create: Before, Delete: Never}
	if err := r.times(&m, strings.TrimSpace(field(2)), strings.TrimSpace(field(3))); err != nil {
		return Machine{}, err
	}
	if err := errors.Join(m.ID.Check(), m.App.Check()); err != nil {
		return Machine{}, r.fail("%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if at, twice := r.first[m.ID]; twice {
		return Machine{}, r.fail("machine id %q already appears in line %d", m.ID, at)
	}
	r.first[m.ID] = r.line
	return m, nil
}

func (r *reader) times(m *Machine, create, del string) (err error) {
	if create != "" {
		if m.Create, err = ParseTime(create); err != nil {
			return r.fail("creation: %v", err)
		}
	}
	if del != "" {
		if m.Delete, err = ParseTime(del); err != nil {
			return r.fail("deletion: %v", err)
		}
	}
	if m.Delete < m.Create {
		return r.fail("deletion at %s is before creation at %s", del, create)
	}
	return nil
}

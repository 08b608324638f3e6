// Package trace reads the churn of a real fleet from CSV, one row per machine,
// and turns it into starts and ends of machines. A machine is live
// at t exactly if create ≤ t < delete: an empty creation means that it was
// there before the trace began, an empty deletion that it outlives it. One
// whose two times are equal is published and withdrawn and never counted.
//
// A file with any bad row is refused, with the line and the reason. The result of a replay can
// be computed only from a whole trace.
package trace

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Time is a trace time, in nanoseconds from the zero of the trace.
type Time int64

// The ends of time: the creation of a machine from before the trace, and the
// deletion of one that outlives it.
const (
	Before Time = math.MinInt64
	Never  Time = math.MaxInt64
)

// MaxSeconds bounds a time in a trace: above the Unix seconds of this century,
// below what a Time can hold.
const MaxSeconds = 9e9

// Seconds returns t in seconds, rounded to what a float64 holds.
func (t Time) Seconds() float64 { return float64(t) / 1e9 }

// ParseTime reads a number of seconds, decimal, from 0 to MaxSeconds.
func ParseTime(s string) (Time, error) {
	f, err := strconv.ParseFloat(s, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, fmt.Errorf("time %q exceeds the limit of %g seconds", s, float64(MaxSeconds))
	case err != nil, strings.ContainsAny(s, "xXpP_"):
		return 0, fmt.Errorf("time %q is not a number of seconds", s)
	case math.IsNaN(f), math.IsInf(f, 0):
		return 0, fmt.Errorf("time %q is not finite", s)
	case f < 0:
		return 0, fmt.Errorf("time %q is negative", s)
	case f > MaxSeconds:
		return 0, fmt.Errorf("time %q exceeds the limit of %g seconds", s, float64(MaxSeconds))
	}
	return Time(math.Round(f * 1e9)), nil
}

// Machine is one row.
type Machine struct {
	ID     fleet.MachineID
	App    fleet.App
	Create Time // Before if the row has none
	Delete Time // Never if the row has none
}

// Columns names the CSV columns that a trace is read from.
type Columns struct {
	ID, App, Create, Delete string
}

// DefaultColumns returns the names that are used if none are given.
func DefaultColumns() Columns {
	return Columns{ID: "id", App: "app", Create: "create", Delete: "delete"}
}

// ParseColumns reads "id=…,app=…,create=…,delete=…", in any order; what is
// left out keeps its default. It reports every problem at once.
func ParseColumns(s string) (Columns, error) {
	c := DefaultColumns()
	if s == "" {
		return c, nil
	}
	fields := map[string]*string{"id": &c.ID, "app": &c.App, "create": &c.Create, "delete": &c.Delete}
	seen := map[string]bool{}
	var errs []error
	for part := range strings.SplitSeq(s, ",") {
		name, column, ok := strings.Cut(part, "=")
		field := fields[name]
		switch {
		case !ok || column == "":
			errs = append(errs, fmt.Errorf("trace columns: %q: want NAME=COLUMN", part))
		case field == nil:
			errs = append(errs, fmt.Errorf("trace columns: unknown name %q: want id, app, create or delete", name))
		case seen[name]:
			errs = append(errs, fmt.Errorf("trace columns: %s is given twice", name))
		default:
			*field, seen[name] = column, true
		}
	}
	return c, errors.Join(errs...)
}

// Place returns which of n workers runs a machine: xxh3_64(id) mod n, over the
// workers sorted by region and then name.
func Place(id fleet.MachineID, n int) int {
	return int(xxh3.HashString(string(id)) % uint64(n))
}

// Event is the start or the end of a machine.
type Event struct {
	*Machine
	At   Time // Before for a machine from before the trace
	Gone bool // it ends, else it starts
}

// Events returns what happens up to and at until, by time: machines from before the trace
// first. A machine starts before it ends.
func Events(machines []Machine, until Time) []Event {
	var out []Event
	for i := range machines {
		m := &machines[i]
		if m.Create <= until {
			out = append(out, Event{Machine: m, At: m.Create})
		}
		if m.Delete != Never && m.Delete <= until {
			out = append(out, Event{Machine: m, At: m.Delete, Gone: true})
		}
	}
	slices.SortStableFunc(out, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return out
}

package soak

import (
	"fmt"
	"slices"
	"strconv"
)

// Quantity is something that a process could accumulate.
type Quantity struct {
	Name string

	// It is flat if it grows by no more than Slack, or than a Share of its earlier level.
	Slack, Share float64
}

// The quantities. Sizes are in MB.
var (
	Memory     = Quantity{"anonymous memory, MB", 2, 0.05}
	Heap       = Quantity{"live Go heap, MB", 0.5, 0.05}
	Goroutines = Quantity{"goroutines", 8, 0}
	OpenFiles  = Quantity{"open files", 6, 0}
	Files      = Quantity{"files on disk", 3, 0.1}
	Disk       = Quantity{"MB on disk", 0.5, 0.1}
)

// Series is one quantity of one process, measured at regular intervals through the whole run.
type Series struct {
	Process  string
	Quantity Quantity
	Values   []float64
}

// minValues is the shortest series that can be judged.
const minValues = 12

// Verdict says whether a series ends flat.
type Verdict struct {
	Series
	Before, After float64 // levels in the second and the last third of the run
	Problem       string  // empty if it is flat
}

// Judge compares the last third of a series with the second. In the first third, caches and logs
// fill. The level of a third is its lower quartile: garbage and restarts come and go, but a leak
// raises the floor.
func Judge(s Series) Verdict {
	v, n := Verdict{Series: s}, len(s.Values)
	if n < minValues {
		v.Problem = fmt.Sprintf("only %d measurements", n)
		return v
	}
	v.Before, v.After = level(s.Values[n/3:2*n/3]), level(s.Values[2*n/3:])
	if v.After-v.Before > max(s.Quantity.Slack, s.Quantity.Share*v.Before) {
		v.Problem = "grows"
	}
	return v
}

func level(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/4] }

// Result is what a soak has measured.
type Result struct {
	Series []Series
	Work   []Work
}

// Work is something that must have happened, or flat figures would prove nothing.
type Work struct {
	What         string
	Done, Failed int
}

// problem is empty if the work was done. Some of it may fail, as processes are killed.
func (w Work) problem() string {
	switch {
	case w.Done == 0:
		return "never done"
	case w.Failed > w.Done/4:
		return "fails too often"
	}
	return ""
}

// Tables returns the verdicts on all series and all work, each table with a head, and a sentence
// for each problem. The soak has passed if there is none.
func (r Result) Tables() (series, work [][]string, problems []string) {
	series = [][]string{{"process", "quantity", "second third", "last third", "problem"}}
	for _, s := range r.Series {
		v := Judge(s)
		before, after := fmt.Sprintf("%.4g", v.Before), fmt.Sprintf("%.4g", v.After)
		series = append(series, []string{s.Process, s.Quantity.Name, before, after, v.Problem})
		if v.Problem != "" {
			problems = append(problems, fmt.Sprintf("%s: %s: %s (%s, then %s)", s.Process, s.Quantity.Name, v.Problem, before, after))
		}
	}
	work = [][]string{{"work", "done", "failed", "problem"}}
	for _, w := range r.Work {
		work = append(work, []string{w.What, strconv.Itoa(w.Done), strconv.Itoa(w.Failed), w.problem()})
		if w.problem() != "" {
			problems = append(problems, w.What+": "+w.problem())
		}
	}
	if len(r.Series) == 0 {
		problems = append(problems, "nothing was measured")
	}
	return series, work, problems
}

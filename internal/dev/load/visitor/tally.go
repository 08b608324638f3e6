package visitor

import (
	"maps"
	"slices"
	"sync"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Counts are what became of requests. The keys are a contract:
// see `firebreak dev --help`.
type Counts struct {
	Requests       int `json:"requests"`        // that the load generator sent
	Excused        int `json:"excused"`         // of them: not answered, while this process itself hardly ran
	Errors         int `json:"errors"`          // of them: not answered by a machine of the app
	LostEdge       int `json:"lost_edge"`       // of the errors: sent to an edge that hung or had crashed
	WrongApp       int `json:"-"`               // of the errors: answered by a machine of another app
	Retries        int `json:"retries"`         // further machines that an edge has tried
	WrongMachine   int `json:"wrong_machine"`   // answers of another machine than the chosen one
	StoppedMachine int `json:"stopped_machine"` // tries of one that had stopped long before
}

func (c Counts) plus(o Counts) Counts {
	return Counts{
		c.Requests + o.Requests, c.Excused + o.Excused, c.Errors + o.Errors, c.LostEdge + o.LostEdge, c.WrongApp + o.WrongApp,
		c.Retries + o.Retries, c.WrongMachine + o.WrongMachine, c.StoppedMachine + o.StoppedMachine,
	}
}

// Report is what was counted, in sum and by the region of the machine. A failed
// request is of every region that has a machine that should have answered.
type Report struct {
	Counts
	Regions map[fleet.Region]Counts `json:"regions"`

	Failure  string   `json:"-"` // describes the first failed request; empty for none
	Mistakes []string `json:"-"` // describe the first answer of a wrong app, that of a wrong machine, and the first try of a stopped one
}

// Tally counts for all edges. Safe for concurrent use.
type Tally struct {
	mu     sync.Mutex
	report Report
}

// NewTally counts for machines of these regions.
func NewTally(regions []fleet.Region) *Tally {
	t := &Tally{report: Report{Regions: map[fleet.Region]Counts{}}}
	for _, r := range regions {
		t.report.Regions[r] = Counts{}
	}
	return t
}

// Add counts something of some regions. One that does not exist counts only in the sum. Why
// describes a failure or a mistake, of which the first is kept.
func (t *Tally) Add(c Counts, why string, regions ...fleet.Region) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.report
	if c.Errors > 0 && r.Errors == 0 {
		r.Failure = why
	}
	if c.WrongApp > 0 && r.WrongApp == 0 || c.WrongMachine > 0 && r.WrongMachine == 0 || c.StoppedMachine > 0 && r.StoppedMachine == 0 {
		r.Mistakes = append(r.Mistakes, why)
	}
	r.Counts = r.plus(c)
	for _, region := range regions {
		if before, known := r.Regions[region]; known {
			r.Regions[region] = before.plus(c)
		}
	}
}

// Report returns what was counted by now.
func (t *Tally) Report() Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.report
	r.Regions, r.Mistakes = maps.Clone(r.Regions), slices.Clone(r.Mistakes)
	return r
}

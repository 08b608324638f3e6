package sim

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// Summary of many runs.
type Summary struct {
	Result // sums over all runs, in whichever order they ended
	Plan   Plan
	Seeds  int // that have run
	Wall   time.Duration
	Failed *Result // of the lowest seed that broke something
}

// maxPrinted bounds the actions that a failure lists.
const maxPrinted = 60

// String says what broke, how to run it again, and by which actions.
func (r *Result) String() string {
	return fmt.Sprintf("%v\n\nseed %d; again: make sim SEED=%d SIM='%v'\n%d actions:\n%v", r.Err, r.Options.Seed, r.Options.Seed, r.Options, len(r.Script), r.Script[:min(len(r.Script), maxPrinted)])
}

// String is the line that ends a run.
func (s Summary) String() string {
	seconds, times := max(s.Wall.Seconds(), 0.001), map[bool]string{true: "once", false: "twice"}[s.Plan.Once]
	var faults []string
	for _, k := range slices.Sorted(maps.Keys(s.Faults)) {
		faults = append(faults, fmt.Sprintf("%s %d", k, s.Faults[k]))
	}
	return fmt.Sprintf("%d seeds, each %s, in %.1f s (%.1f seeds/s): %v of virtual time, %d events (%.0f/s), traces %016x; %s",
		s.Seeds, times, seconds, float64(s.Seeds)/seconds, s.Virtual.Round(time.Second), s.Events, float64(s.Events)/seconds, uint64(s.Trace), strings.Join(faults, ", "))
}

// Plan of many runs.
type Plan struct {
	Options           // of each run; Seed is the first
	Seeds   int       // how many
	Until   time.Time // no seed begins after it; zero means no bound
	Workers int       // zero means one per processor
	Once    bool      // run each seed once, not twice
	Whole   bool      // leave the script of a failure as it is
}

// Execute runs all seeds, each twice: a second run that takes another course
// is a failure too. It stops at the first failure, whose script it makes as
// small as it can.
func Execute(p Plan) Summary {
	p.Workers = cmp.Or(p.Workers, runtime.GOMAXPROCS(0))
	began := time.Now()
	sum := Summary{Plan: p, Result: Result{Hits: Counts{}, Faults: Counts{}}}
	var mu sync.Mutex
	kernel.EachSeed(p.Seeds, p.Workers, func(i int) bool {
		if !p.Until.IsZero() && time.Now().After(p.Until) {
			return false
		}
		o := p.Options
		o.Seed += uint64(i)
		r := runTwice(o, p.Once)
		mu.Lock()
		defer mu.Unlock()
		sum.add(r)
		return sum.Failed == nil
	})
	if sum.Failed != nil && !p.Whole {
		sum.Failed.minimise()
	}
	sum.Wall = time.Since(began)
	return sum
}

func runTwice(o Options, once bool) Result {
	r := Run(o)
	if r.Err == nil && r.Options.Regions > 1 {
		r.Err = contained(r)
	}
	if once || r.Err != nil {
		return r
	}
	o.unchecked = true // the first run has checked the properties
	if again := Run(o); again.Trace != r.Trace || again.Events != r.Events {
		r.Err = &Violation{ID: "SEED", Says: "equal seeds give equal traces", Err: fmt.Errorf("traces %016x and %016x", r.Trace, again.Trace)}
	}
	return r
}

func (s *Summary) add(r Result) {
	s.Seeds++
	s.Virtual += r.Virtual
	s.Events += r.Events
	one := r.Trace
	one.Note(r.Virtual, strconv.FormatUint(r.Options.Seed, 10), nil)
	s.Trace += one
	s.Hits.add(r.Hits)
	s.Faults.add(r.Faults)
	if r.Err != nil && (s.Failed == nil || r.Options.Seed < s.Failed.Options.Seed) {
		s.Failed = &r
	}
}

// minimise makes the script of a failure smaller for as long as it breaks the same property.
func (r *Result) minimise() {
	o, until := r.Options, time.Now().Add(30*time.Second)
	r.Script = kernel.Minimise(r.Script, 200, func(s kernel.Script) bool {
		o.Script = s
		if time.Now().After(until) {
			return false
		}
		err := Run(o).Err
		return err != nil && broke(err) == broke(r.Err)
	})
	o.Script = r.Script
	if err := Run(o).Err; err != nil {
		r.Err = fmt.Errorf("%w\nby the smaller script: %w", r.Err, err)
	}
}

// broke returns the id of the property that an error is about; empty if it is about none.
func broke(err error) string {
	if v, ok := errors.AsType[*Violation](err); ok {
		return v.ID
	}
	return ""
}

// Missing returns the states that a run must reach to be evidence, and did not.
func (s Summary) Missing() []string {
	return slices.DeleteFunc(MustHit(), func(state string) bool { return s.Hits[state] > 0 })
}

// Table lists the states that were reached and the checks that were made.
func (s Summary) Table() string {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(s.Hits)) {
		fmt.Fprintf(&b, "%10d  %s\n", s.Hits[k], k)
	}
	return b.String()
}

package contain

import (
	"errors"
	"fmt"
	"hash/fnv"
	"runtime"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
)

// Plan says which pairs of runs to play.
type Plan struct {
	Kind   string // one of Kinds, or "all"
	Seed   uint64 // the first one; each kind derives seeds of its own from it
	Seeds  int    // of each kind
	Mutant Mutant // empty means none
}

// Errors that a Failure wraps.
var (
	ErrLeak       = errors.New("the event left a trace outside its region")
	ErrNoEvidence = errors.New("the runs are inconclusive")
)

// Failure is a pair of runs that differ outside, or that prove nothing.
type Failure struct {
	Kind   string
	Seed   uint64
	Mutant Mutant
	Err    error
}

func (f *Failure) Error() string {
	again := fmt.Sprintf("go run ./cmd/lab sim -contain %s -seed %d -seeds 1", f.Kind, f.Seed)
	if f.Mutant != "" {
		again += fmt.Sprintf(" -mutant %q", f.Mutant)
	}
	return fmt.Sprintf("kind %s, seed %d: %v\nagain: %s", f.Kind, f.Seed, f.Err, again)
}

func (f *Failure) Unwrap() error { return f.Err }

func (p Plan) validate() error {
	var errs []error
	if p.Kind != "all" && !slices.Contains(Kinds(), p.Kind) {
		errs = append(errs, fmt.Errorf("kind %q is unknown: want all, or one of %q", p.Kind, Kinds()))
	}
	if p.Seeds < 1 {
		errs = append(errs, fmt.Errorf("%d seeds: want at least 1", p.Seeds))
	}
	if p.Mutant != "" && !slices.Contains(Mutants(), p.Mutant) {
		errs = append(errs, fmt.Errorf("mutant %q is unknown: want one of %q", p.Mutant, Mutants()))
	}
	return errors.Join(errs...)
}

// Execute plays the plan on all processors. It stops at the first kind that fails, and returns
// the *Failure of its lowest seed.
func Execute(p Plan) (Table, error) {
	if err := p.validate(); err != nil {
		return nil, err
	}
	var table Table
	for _, k := range kinds() {
		if p.Kind != "all" && p.Kind != k.name {
			continue
		}
		row, err := playSeeds(k, p)
		if err != nil {
			return nil, err
		}
		table = append(table, row)
	}
	return table, nil
}

func playSeeds(k kind, p Plan) (Row, error) {
	rows, errs := make([]Row, p.Seeds), make([]error, p.Seeds)
	kernel.EachSeed(p.Seeds, runtime.GOMAXPROCS(0), func(i int) bool {
		rows[i], errs[i] = playPair(k, p.Seed+uint64(i), p.Mutant)
		return errs[i] == nil
	})
	sum := newRow(k)
	for i, row := range rows {
		if errs[i] != nil {
			return sum, &Failure{k.name, p.Seed + uint64(i), p.Mutant, errs[i]}
		}
		sum.add(row)
	}
	return sum, nil
}

// playPair plays one seed with and without the event, and compares the runs.
func playPair(k kind, seed uint64, m Mutant) (Row, error) {
	with, without, err := play(k, seed, m)
	if err != nil {
		return Row{}, err
	}
	return compare(k, with, without)
}

// play plays both runs of a seed side by side. It stops early once their records differ.
func play(k kind, seed uint64, m Mutant) (with, without *log, err error) {
	h := fnv.New32a()
	_, _ = h.Write([]byte(k.name))
	seed += uint64(h.Sum32()) << 24
	a, errA := newWorld(k, seed, m, true)
	b, errB := newWorld(k, seed, m, false)
	if err := errors.Join(errA, errB); err != nil {
		return nil, nil, err
	}
	for equal := 0; a.Now() < a.end()+quietFor; {
		next := min(a.Now()+time.Second, a.end()+quietFor)
		if err := a.Run(next); err != nil {
			return nil, nil, fmt.Errorf("with the event: %w", err)
		}
		if err := b.Run(next); err != nil {
			return nil, nil, fmt.Errorf("without the event: %w", err)
		}
		for ; equal < min(len(a.outside), len(b.outside)); equal++ {
			if !a.outside[equal].equal(b.outside[equal]) {
				return a.log, b.log, nil
			}
		}
	}
	for _, p := range slices.Concat(a.proxies, b.proxies) {
		p.finish()
	}
	return a.log, b.log, nil
}

// compare returns an error if two runs differ outside, or are no evidence.
func compare(k kind, with, without *log) (Row, error) {
	row := newRow(k)
	row.measure(with, without)
	if err := firstBreach(with, without); err != nil { // first, because a hang also makes records differ
		return row, fmt.Errorf("%w: %w", ErrLeak, err)
	}
	if row.Differed > 0 {
		return row, fmt.Errorf("%w: %d of %d records differ so far; the first is\n%s", ErrLeak, row.Differed, row.Compared, firstDifference(with.outside, without.outside))
	}
	if err := checkEvidence(k, row, with, without); err != nil {
		return row, fmt.Errorf("%w: %w", ErrNoEvidence, err)
	}
	return row, nil
}

// checkEvidence is the positive control: the event has happened, and there was something to
// compare after it.
func checkEvidence(k kind, row Row, with, without *log) error {
	var errs []error
	if with.inside == without.inside {
		errs = append(errs, fmt.Errorf("the event changed nothing at the nodes of %s", faulted))
	}
	for _, m := range slices.Concat(k.inside, k.seen) {
		if row.Measures[m] <= 0 {
			errs = append(errs, fmt.Errorf("%q is %d with the event and %d without it", m, with.measures[m], without.measures[m]))
		}
	}
	if with.homes.keptOutAt < latestEvent {
		errs = append(errs, fmt.Errorf("no healthy pool in %s has left out a machine of %s after the event", observed, faulted))
	}
	for _, s := range streams {
		if !slices.ContainsFunc(with.outside, func(r record) bool { return r.stream == s && r.at >= latestEvent }) {
			errs = append(errs, fmt.Errorf("the stream %q has no record about %s after the event", s, observed))
		}
	}
	return errors.Join(errs...)
}

package bench

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
)

// Side is one of two ways to do the same work.
type Side struct {
	// Prepare makes fresh input for a block of operations. It is not measured, and
	// may be nil.
	Prepare func(ops int) error
	// Do does the operations. It must fail if one has no effect, because that would
	// look cheap.
	Do func(ctx context.Context, ops int) error
}

// Pair is two ways to do the same work.
type Pair struct {
	Name      string
	Subject   Side
	Baseline  Side
	Step      int     // a block has a multiple of so many operations; zero means 1
	Most      int     // operations in a block; zero means no bound
	Processes []int   // whose CPU time is measured; none means this process
	CPU       *Target // for the ratio of the subject's CPU time to the baseline's; nil adds no figure
	Added     *Target // for the microseconds that the subject adds on average; nil adds no figure
}

const (
	blockTime  = 50 * time.Millisecond // of the faster side, at least
	longBlock  = time.Second           // the slower side's blocks do not grow beyond it
	compareFor = 6 * time.Second       // a comparison ends after this time, if it has minRounds
	minRounds  = 12
	maxRounds  = 40
)

// cost is what one operation of a block took, in microseconds.
type cost struct {
	cpu, wall float64
	end       time.Time // of the block
}

// Compare measures both sides in turn and adds the figures that have a target.
func (r *Run) Compare(ctx context.Context, p Pair) error {
	if err := r.compare(ctx, p); err != nil {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	return nil
}

func (r *Run) compare(ctx context.Context, p Pair) error {
	ops, err := r.size(ctx, p)
	if err != nil {
		return err
	}
	var ratios []float64
	added := 0.0 // summed over the rounds
	begun, now := time.Time{}, time.Time{}
	for len(ratios) < minRounds || len(ratios) < maxRounds && now.Sub(begun) < compareFor {
		first := len(ratios) % 2 // the order is A B B A, so that a slow drift hits both alike
		var costs [2]cost
		for _, i := range []int{first, 1 - first} {
			costs[i], err = r.block(ctx, p.Processes, []Side{p.Subject, p.Baseline}[i], ops)
			if err != nil {
				return err
			}
		}
		added += costs[0].wall - costs[1].wall
		ratios = append(ratios, costs[0].cpu/costs[1].cpu)
		now = costs[1-first].end
		if begun.IsZero() {
			begun = now
		}
	}
	if p.CPU != nil {
		low, high := medianInterval(ratios)
		median := openloop.Quantile(ratios, 0.5)
		r.add(Figure{Name: p.Name + ": CPU time", Value: median, Unit: "×", Low: low, High: high, Target: *p.CPU})
	}
	if p.Added != nil {
		r.Count(p.Name+": mean added latency", max(0, added/float64(len(ratios))), "µs", *p.Added)
	}
	return nil
}

// size finds how many operations make a block. Its own blocks warm both sides up.
func (r *Run) size(ctx context.Context, p Pair) (int, error) {
	step := max(1, p.Step)
	for ops := step; ; ops *= 2 {
		a, err := r.block(ctx, p.Processes, p.Subject, ops)
		if err != nil {
			return 0, err
		}
		b, err := r.block(ctx, p.Processes, p.Baseline, ops)
		if err != nil {
			return 0, err
		}
		fast, slow := min(a.wall, b.wall)*float64(ops), max(a.wall, b.wall)*float64(ops)
		long := fast >= float64(blockTime.Microseconds()) || 2*slow > float64(longBlock.Microseconds())
		if long || p.Most > 0 && 2*ops > p.Most {
			return ops, nil
		}
	}
}

func (r *Run) block(ctx context.Context, processes []int, s Side, ops int) (c cost, err error) {
	if s.Prepare != nil {
		if err := s.Prepare(ops); err != nil {
			return c, fmt.Errorf("prepare: %w", err)
		}
	}
	before, err := r.read(processes)
	if err != nil {
		return c, err
	}
	if err := s.Do(ctx, ops); err != nil {
		return c, err
	}
	after, err := r.read(processes)
	each := float64(ops) * float64(time.Microsecond)
	cpu, wall := after.cpu-before.cpu, after.at.Sub(before.at)
	return cost{cpu: float64(cpu) / each, wall: float64(wall) / each, end: after.at}, err
}

// reading is the time, and the CPU time that some processes have used by then.
type reading struct {
	at  time.Time
	cpu time.Duration
}

func readClocks(processes []int) (reading, error) {
	cpu, err := CPUTime(processes...)
	return reading{time.Now(), cpu}, err
}

// Latency adds the median and the 99th percentile of all samples, which are in milliseconds.
func (r *Run) Latency(name string, ms []float64, p50, p99 Target) {
	r.Count(name+": p50", openloop.Quantile(ms, 0.5), "ms", p50)
	r.Count(name+": p99", openloop.Quantile(ms, 0.99), "ms", p99)
	r.Note("%s: the slowest of %d samples took %s ms", name, len(ms), number(openloop.Quantile(ms, 1)))
}

// medianInterval returns two values of x, which may not be empty, between which the true
// median is in 95 % of cases: the number of values below it has a binomial distribution.
func medianInterval(x []float64) (low, high float64) {
	sorted, n := slices.Sorted(slices.Values(x)), float64(len(x))
	i := max(0, int(math.Round(n/2-0.98*math.Sqrt(n)))-1)
	return sorted[i], sorted[len(x)-1-i]
}

package openloop

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// maxKept is how many durations a Sample keeps. Beyond it, each new one replaces a
// random one.
const maxKept = 20_000

// Sample is an even sample of durations, in bounded space. The zero value is
// empty. Not safe for concurrent use.
type Sample struct {
	kept  []time.Duration
	count int
	max   time.Duration
}

// Add adds a duration.
func (s *Sample) Add(d time.Duration) {
	s.count++
	s.max = max(s.max, d)
	if len(s.kept) < maxKept {
		s.kept = append(s.kept, d)
	} else if i := rand.IntN(s.count); i < maxKept {
		s.kept[i] = d
	}
}

// Count is how many durations were added.
func (s *Sample) Count() int { return s.count }

// Max is the largest of them, exactly.
func (s *Sample) Max() time.Duration { return s.max }

// Quantile returns the q-quantile of the sample.
func (s *Sample) Quantile(q float64) time.Duration { return Quantile(s.kept, q) }

// Quantile returns the q-quantile by nearest rank: p99 of 100 values is the 99th. It is zero if
// there are none. It does not change x.
func Quantile[T float64 | time.Duration](x []T, q float64) T {
	if len(x) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(x))[max(0, int(math.Ceil(q*float64(len(x))))-1)]
}

// Package instant is the time as pure cores see it: a reading of the wall clock and of the
// monotonic clock, which the caller takes and passes in.
package instant

import "time"

// Instant is a time on both clocks of one process. The wall clock can jump; the monotonic
// clock can stop while the host sleeps.
type Instant struct {
	UnixNano int64         // the wall clock
	Mono     time.Duration // since the start of the process
}

// Of returns the instant at which the wall clock shows wall and the monotonic clock mono.
func Of(wall time.Time, mono time.Duration) Instant { return Instant{wall.UnixNano(), mono} }

// Since returns the time from then to i: the larger difference of the two clocks, at least
// zero.
func (i Instant) Since(then Instant) time.Duration {
	return max(time.Duration(i.UnixNano-then.UnixNano), i.Mono-then.Mono, 0)
}

// Add returns i + d.
func (i Instant) Add(d time.Duration) Instant { return Instant{i.UnixNano + int64(d), i.Mono + d} }

// Time returns the wall clock time.
func (i Instant) Time() time.Time { return time.Unix(0, i.UnixNano).UTC() }

// UnixMilli returns the wall clock time in the unit of timestamps.
func (i Instant) UnixMilli() int64 { return i.Time().UnixMilli() }

// MonoTime returns the monotonic time for a library that takes a time.Time, such as a rate
// limiter. Only the difference between two results has a meaning.
func (i Instant) MonoTime() time.Time { return time.Unix(0, int64(i.Mono)) }

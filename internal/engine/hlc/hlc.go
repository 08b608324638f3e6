// Package hlc is a hybrid logical clock for the rows of shared tables. A
// timestamp has 48 bits of Unix milliseconds and 16 bits of counter in one
// uint64, so timestamps compare as numbers. The wall time is an argument, so
// the clock is deterministic.
//
// Each new timestamp is above every timestamp that the node has seen. So if the
// clock of one host is ahead, other hosts can still overwrite the rows that it
// wrote.
//
// Source: Kulkarni et al., "Logical Physical Clocks", OPODIS 2014.
package hlc

import (
	"errors"
	"fmt"
	"time"
)

// A wall clock later than maxWallTime is treated as maxWallTime. Timestamps can rise
// beyond it, but not to limit.
var (
	maxWallTime  = At(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC))
	maxTimestamp = At(time.Date(3000, 1, 1, 0, 0, 0, 0, time.UTC))
)

// ErrExhausted says that no higher timestamp exists.
var ErrExhausted = errors.New("the logical clock has reached its limit, the year 3000")

// Timestamp is a time of the hybrid clock. Zero is before every other.
type Timestamp uint64

// At returns the first timestamp of a wall time. Times before 1970 become zero.
// Times beyond 48 bits of milliseconds (year 10889) become the largest wall
// time.
func At(wall time.Time) Timestamp {
	ms := min(max(wall.UnixMilli(), 0), 1<<48-1)
	return Timestamp(uint64(ms) << 16)
}

// Wall returns the wall time of t, in milliseconds.
func (t Timestamp) Wall() time.Time { return time.UnixMilli(int64(t >> 16)) }

// Counter returns the logical part of t.
func (t Timestamp) Counter() uint16 { return uint16(t) }

// String formats t as milliseconds.counter.
func (t Timestamp) String() string { return fmt.Sprintf("%d.%d", uint64(t)>>16, t.Counter()) }

// Clock produces rising timestamps, even if the wall clock is set back. The
// zero value is ready to use. Not safe for concurrent use; the store uses it
// under its write lock.
type Clock struct {
	last Timestamp
}

// Last returns the largest timestamp that was produced or observed.
func (c *Clock) Last() Timestamp { return c.last }

// Next returns a timestamp above every earlier one and above seen.
func (c *Clock) Next(wall time.Time, seen Timestamp) (Timestamp, error) {
	next := max(min(At(wall), maxWallTime), c.last+1, seen+1)
	if next >= maxTimestamp {
		return 0, fmt.Errorf("create a timestamp after %v: %w", max(c.last, seen).Wall().UTC().Format(time.DateOnly), ErrExhausted)
	}
	c.last = next
	return next, nil
}

// Valid reports whether t is below the limit of valid timestamps.
func (t Timestamp) Valid() bool { return t < maxTimestamp }

// Observe ensures that later timestamps are above t, which another node has
// sent.
func (c *Clock) Observe(t Timestamp) {
	if t.Valid() {
		c.last = max(c.last, t)
	}
}

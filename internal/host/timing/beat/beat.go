// Package beat makes the periodic checks of a process run at the same moments. To wake an idle
// process costs more than most checks do, so checks that share a wake-up are nearly free.
//
// A beat is a whole multiple of its period on the clock. It is the same on all hosts, so it is only
// for checks that usually send nothing.
package beat

import "time"

// Until returns the time until the next beat of a period: more than zero, and at most the period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Next returns a channel that receives at the next beat of a period.
func Next(period time.Duration) <-chan time.Time { return time.After(Until(period)) }

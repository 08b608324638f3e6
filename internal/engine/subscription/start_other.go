//go:build !linux

package subscription

import "time"

// startMoment returns the zero time: it is only implemented on Linux.
func startMoment() time.Time { return time.Time{} }

package subscription

import (
	"time"

	"golang.org/x/sys/unix"
)

// startMoment returns when this host started: the wall clock minus the time since the
// start. It changes only when the wall clock is set. A reading that was interrupted is
// repeated.
func startMoment() time.Time {
	var at, took int64
	for i := 0; i < 20 && (i == 0 || took > int64(startError/4)); i++ {
		var before, wall, after unix.Timespec
		if unix.ClockGettime(unix.CLOCK_BOOTTIME, &before) != nil ||
			unix.ClockGettime(unix.CLOCK_REALTIME, &wall) != nil ||
			unix.ClockGettime(unix.CLOCK_BOOTTIME, &after) != nil {
			return time.Time{}
		}
		if d := after.Nano() - before.Nano(); i == 0 || d < took {
			at, took = wall.Nano()-before.Nano()-d/2, d
		}
	}
	return time.Unix(0, at)
}

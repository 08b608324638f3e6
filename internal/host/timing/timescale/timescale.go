// Package timescale lets a build for the soak pass days in minutes. It shortens the times for which
// things are kept, and the intervals of rare work. It is set by the linker, so no setting can change
// the program that users run.
package timescale

import (
	"strconv"
	"time"
)

// Symbol is the variable that the linker sets to the factor: -ldflags=-X=Symbol=1440.
const Symbol = "github.com/firebreak-dev/firebreak/internal/host/timing/timescale.linked"

var linked string

// shortest keeps rare work from running all the time.
const shortest = 2 * time.Second

// Factor returns how many times faster long times pass: 1, except in a build for the soak.
func Factor() int {
	n, _ := strconv.Atoi(linked) // zero if it is not set
	return max(n, 1)
}

// Of returns d divided by the factor, but shortens nothing to less than two seconds.
func Of(d time.Duration) time.Duration { return max(d/time.Duration(Factor()), min(d, shortest)) }

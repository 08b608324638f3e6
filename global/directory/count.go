package directory

import (
	"maps"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/brake"
)

const minute = 60 * 1000 // minute is a minute in milliseconds.

// appCounts summarizes the rows of a region for the brake and the alarms. It is updated
// with each row, so that judging a report takes little time even if the region had very
// many short-lived apps.
type appCounts struct {
	minAge    int64               // apps count for the brake after they were in the region for this many milliseconds
	arrived   map[int64]int       // number of present apps by minute of arrival
	withdrawn map[fleet.App]int64 // withdrawn apps that count for the brake, with the timestamp of the first withdrawal report
}

// add counts a row.
func (c *appCounts) add(r appreport.Record) {
	switch {
	case r.Class > 0:
		c.arrived[r.Arrived/minute]++
	case r.Residence(0) >= c.minAge:
		c.withdrawn[r.App] = r.WithdrawnSince
	}
}

// remove reverses an earlier add of the same row.
func (c *appCounts) remove(r appreport.Record) {
	delete(c.withdrawn, r.App)
	if r.Class == 0 {
		return
	}
	if c.arrived[r.Arrived/minute]--; c.arrived[r.Arrived/minute] == 0 {
		delete(c.arrived, r.Arrived/minute)
	}
}

// present returns the number of present apps that had arrived by a time in Unix
// milliseconds. It is exact to the minute.
func (c *appCounts) present(by int64) (n int) {
	for at, apps := range c.arrived { // in any order
		if at*minute <= by {
			n += apps
		}
	}
	return n
}

// brake returns the state of the brake for the current rows.
func (c *appCounts) brake(now int64) *brake.Brake {
	return brake.New(c.present(now-c.minAge), slices.Collect(maps.Values(c.withdrawn)))
}

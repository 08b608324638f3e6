package directorycopy

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// The questions of this file read every pair of the directory, which may have a million.

// FirstApps returns the first n apps, in natural order, for which matches is true. Its memory
// depends only on n.
func (c *Copy) FirstApps(n int, matches func(fleet.App) bool) (first []fleet.App) {
	compare := func(a, b fleet.App) int { return overview.CompareNames(string(a), string(b)) }
	var last fleet.App // no later app is among the first; empty until there are n
	cut := func() {
		slices.SortFunc(first, compare)
		if first = slices.Compact(first); len(first) >= n {
			first, last = first[:n], first[n-1]
		}
	}
	c.EachApp(func(_ fleet.Region, app fleet.App, _ appreport.Class) {
		if last != "" && compare(app, last) >= 0 || !matches(app) {
			return
		}
		if first = append(first, app); len(first) >= 2*n {
			cut()
		}
	})
	cut()
	return first
}

// AppsOnlyIn returns the apps that run in some of the chosen regions, and in no other.
func (c *Copy) AppsOnlyIn(chosen func(fleet.Region) bool) map[fleet.App]bool {
	out := map[fleet.App]bool{}
	c.EachApp(func(region fleet.Region, app fleet.App, _ appreport.Class) {
		if chosen(region) {
			out[app] = true
		}
	})
	c.EachApp(func(region fleet.Region, app fleet.App, _ appreport.Class) {
		if len(out) > 0 && !chosen(region) {
			delete(out, app)
		}
	})
	return out
}

// exclusiveCounts is a result of ExclusiveApps. It is never modified.
type exclusiveCounts struct {
	byRegion map[string]int
	at       instant.Instant
	validFor time.Duration
}

// pairsPerSecond is how many pairs ExclusiveApps reads in a second, at most.
const pairsPerSecond = 10_000

// ExclusiveApps counts for each region the apps that run in no other region. The health of the
// fleet asks all the time while a region is silent, so the counts of a large directory are up to
// a few minutes old. The result must not be modified.
func (c *Copy) ExclusiveApps() map[string]int {
	now := c.cfg.Now()
	if last := c.exclusive.Load(); last != nil && now.Since(last.at) < last.validFor {
		return last.byRegion
	}
	at, out, pairs := map[fleet.App]fleet.Region{}, map[string]int{}, 0
	c.EachApp(func(region fleet.Region, app fleet.App, _ appreport.Class) {
		pairs++
		first, seen := at[app]
		switch {
		case !seen:
			at[app] = region
			out[string(region)]++
		case first != "":
			at[app] = ""
			out[string(first)]--
		}
	})
	c.exclusive.Store(&exclusiveCounts{out, now, time.Duration(pairs/pairsPerSecond) * time.Second})
	return out
}

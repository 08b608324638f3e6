package directorycopy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// addApps gives a region the apps app-first to app-last.
func addApps(c *Copy, region fleet.Region, first, last int) {
	for i := first; i <= last; i++ {
		c.merge(directory.Entry{Region: region, Rank: "1", Presence: &appreport.Record{Region: region, App: fleet.App(fmt.Sprint("app-", i)), Class: 1}})
	}
}

func TestQuestionsAboutALargeDirectory(t *testing.T) {
	var now instant.Instant
	c := New(Config{Fleet: "test", Now: func() instant.Instant { return now }})
	addApps(c, "ams", 1, 10_000)
	addApps(c, "iad", 3, 10_003)

	var first []fleet.App
	allocations := testing.AllocsPerRun(1, func() {
		first = c.FirstApps(4, func(app fleet.App) bool { return strings.Contains(string(app), "7") })
	})
	if diff := cmp.Diff([]fleet.App{"app-7", "app-17", "app-27", "app-37"}, first); diff != "" || allocations > 20 {
		t.Errorf("%v allocations (-want +got):\n%s", allocations, diff)
	}
	only := c.AppsOnlyIn(func(region fleet.Region) bool { return region == "ams" })
	if diff := cmp.Diff(map[fleet.App]bool{"app-1": true, "app-2": true}, only); diff != "" {
		t.Errorf("only in ams (-want +got):\n%s", diff)
	}
	for second, want := range []int{2, 2, 0} { // 20,000 pairs are read once in 2 s
		if got := c.ExclusiveApps()["ams"]; got != want {
			t.Errorf("second %d: %d apps run only in ams, want %d", second, got, want)
		}
		addApps(c, "iad", 1, 2)
		now = now.Add(time.Second)
	}
}

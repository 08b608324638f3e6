package core_test

import (
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// Otherwise the catalog would decide all routes again for each message of a flood, without a pause.
func TestHidingTheAppsOfAFloodKeepsTheCostOfTheirRoutes(t *testing.T) {
	c := narrowed(t, nil)
	c.MaxForeign = 1
	list := in("", announced(true, nil))
	list.App = fleet.AllApps
	c.feed(list)
	for i := range 3 {
		app := fmt.Sprint("pr", i)
		row := labelled("ams", i, app+".x")
		row.App = app
		c.feed(row)
	}
	c.Routes.Table(now)
	before := c.Work()
	if hidden := c.AfterRoutes(nil); len(hidden) != 2 || c.Work() < before {
		t.Errorf("it has hidden %v, and the work has gone from %d to %d", hidden, before, c.Work())
	}
}

package backend

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// HasMachines reports whether an app has machines, even if none gets traffic.
func HasMachines(v catalog.View) bool { return len(v.Endpoints) > 0 || v.Idle > 0 }

// Known reports whether an answer may replace what a proxy has. Until every region was covered
// once, an empty answer may lack machines that still serve.
func Known(v catalog.View) bool { return v.Whole && (v.WasCovered || len(v.Endpoints) > 0) }

// Routes returns a catalog's routes, with the details that its exported API leaves out.
func Routes(c *catalog.Client) *route.Table { return (*route.Table)(c.Routes()) }

// Apps are the apps that an edge offers to its proxy: names, and perhaps catalog.AllApps.
type Apps []string

// All reports whether they are all apps of the fleet.
func (a Apps) All() bool { return slices.Contains(a, catalog.AllApps) }

// Watch makes a catalog watch those that are named. For all apps it needs Config.AllApps.
func (a Apps) Watch(c *catalog.Client) {
	for _, app := range a {
		if app != catalog.AllApps {
			c.Watch(app)
		}
	}
}

// Has reports whether an app is among them. Of all apps of the fleet, those count that have
// machines.
func (a Apps) Has(app string, v catalog.View) bool {
	return fleet.App(app).Check() == nil && (v.Whole && HasMachines(v) && a.All() || slices.Contains(a, app))
}

// List returns their names, sorted.
func (a Apps) List(c *catalog.Client) []string {
	names := slices.Clone(a)
	if a.All() {
		names = append(names, c.Apps()...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(app string) bool {
		v, _ := c.Lookup(app)
		return !a.Has(app, v)
	})
}

// WaitError says that the answer about an app cannot be used yet.
type WaitError struct {
	App     string // or catalog.AllApps
	Partial bool   // there is an answer, but a region is missing from it
	Router  error  // why no router is connected; nil if one is
}

func (e *WaitError) Error() string {
	what := "app " + e.App
	if e.App == catalog.AllApps {
		what = "the list of all apps"
	}
	switch {
	case e.Partial:
		return "still waiting for a complete answer about " + what + ": current data from some region is missing"
	case e.Router != nil:
		return fmt.Sprintf("nothing is known about %s: %v", what, e.Router)
	case e.App == catalog.AllApps:
		return "the router has not sent the list of all apps: it knows no region yet"
	}
	return "the router has not answered about " + what + ": it knows no region yet, or its control file denies the app"
}

// Ready returns a *WaitError unless each app has an answer. If complete is set, the answer
// must have covered every region once, or come from the last-good file. A catalog with a home
// waits for that only until it is settled.
func Ready(c *catalog.Client, complete bool, apps ...string) error {
	for _, app := range apps {
		if v, _ := c.Lookup(app); !v.Whole || complete && !v.WasCovered && !c.Settled() {
			return &WaitError{App: app, Partial: v.Whole, Router: c.Err()}
		}
	}
	return nil
}

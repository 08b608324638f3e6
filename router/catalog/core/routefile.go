package core

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/release"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// RoutesFile is the name of the file in a catalog's directory that says which app has each route.
const RoutesFile = "routes.json"

// routeFile is the history of an edge's routes, as JSON.
type routeFile struct {
	Release   string           `json:"release"` // that has written it; may be missing
	Fleet     string           `json:"fleet"`
	Home      string           `json:"home"`
	Routes    []route.Route    `json:"routes"`
	Decisions []route.Decision `json:"decisions"`

	HomeApps map[string]time.Time `json:"home_apps"` // as in Scope; nil unless the Core is narrowed
}

// Encode returns the last result of Table, and the decisions, as a file. It returns nil without
// KeepRoutes. The result must not be modified.
func (r *Routes) Encode(fleetName string) []byte {
	if r.c.KeepRoutes && r.encoded == nil {
		// Only a time beyond the year 9999 can fail, and then nothing is saved.
		r.encoded, _ = json.Marshal(routeFile{
			Release: release.Number, Fleet: fleetName, Home: r.c.Place.Home, Routes: r.table.All(), Decisions: r.decisions,
			HomeApps: r.c.Scope.savedHomeApps(),
		})
	}
	return r.encoded
}

// Load reads the result of Encode. Call it before Core.Load. On an error, which is an ErrFile,
// it changes nothing.
func (r *Routes) Load(data []byte, fleetName string) error {
	var f routeFile
	if err := json.Unmarshal(data, &f); err != nil {
		return fmt.Errorf("%w: %w", ErrFile, err)
	}
	if f.Fleet != fleetName || f.Home != r.c.Place.Home {
		return fmt.Errorf("%w: it belongs to an edge of fleet %q with the home %q", ErrFile, f.Fleet, f.Home)
	}
	seen := map[route.Pattern]bool{}
	for _, one := range f.Routes {
		if seen[one.Pattern] || !isValid(one) {
			return fmt.Errorf("%w: route %.80q is invalid or repeated", ErrFile, one.Pattern)
		}
		seen[one.Pattern] = true
	}
	maps.DeleteFunc(f.HomeApps, func(app string, _ time.Time) bool { return fleet.App(app).Check() != nil })
	r.c.Scope.homeApps = f.HomeApps
	r.table = route.NewTable(f.Home, f.Routes, nil)
	r.loaded = true
	r.savedBy = f.Release
	r.SetDecisions(f.Decisions)
	return nil
}

// SavedBy returns the release that wrote the file that Load has read. It is empty if the file does not say.
func (r *Routes) SavedBy() string { return r.savedBy }

// dropListWithoutLabels forgets the loaded list of apps if the last-good file has no labels.
// Proxies then wait for a router or node, instead of finding every route missing or vacant.
func (r *Routes) dropListWithoutLabels() {
	isClaimed := func(one route.Route) bool { return !one.Vacant() }
	if !r.c.KeepRoutes || r.loaded && !slices.ContainsFunc(r.table.All(), isClaimed) {
		return
	}
	for _, a := range r.c.apps { // in any order
		for _, p := range a.parts { // in any order
			if slices.ContainsFunc(p.claims, claim.hasLabels) {
				return
			}
		}
	}
	delete(r.c.apps, fleet.AllApps)
}

func (c claim) hasLabels() bool { return c.labels() != "" }

// isValid reports whether a route's texts are safe in a proxy's configuration.
func isValid(r route.Route) bool {
	label := route.Label{Pattern: r.Pattern, Service: r.Service}
	parsed, err := route.ParseLabel(label.String())
	return err == nil && parsed == label && fleet.App(r.App).Check() == nil && fleet.Region(r.Region).Check() == nil &&
		slices.Contains([]string{endpoint.HTTP1, endpoint.H2C, endpoint.HTTPS}, r.Protocol)
}

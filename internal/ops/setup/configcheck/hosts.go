package configcheck

import (
	"errors"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// checkHosts names the machines that serve a route under the previous release although they do not name its host.
// One without a label is an error. A region with only other hosts is a note, because it may run staging.
func checkHosts(table *route.Table, apps map[string]*core.App) (notes []string, err error) {
	var errs []error
	for _, r := range table.All() {
		app := apps[r.App]
		if app == nil {
			continue
		}
		unlabelled, regions := leftOut(r, slices.Concat(app.Endpoints, app.Candidates))
		if len(unlabelled) > 0 {
			errs = append(errs, fmt.Errorf("after the restart, %s would lose the machines of app %s that have no valid route: %s. "+
				"Give them the route, or else stop them or give them another app name", r.Pattern, r.App, alarm.Abbreviate(unlabelled)))
		}
		if len(regions) > 0 {
			notes = append(notes, fmt.Sprintf("after the restart, %s does not fail over to %s, where app %s names only other hosts. "+
				"If it should, add the route there", r.Pattern, alarm.Abbreviate(regions), r.App))
		}
	}
	return notes[:min(len(notes), maxHostLines)], errors.Join(errs[:min(len(errs), maxHostLines)]...)
}

// maxHostLines bounds the routes that checkHosts names, because one app may have thousands.
const maxHostLines = 20

// leftOut returns the machines without a label that have a route's service, and the foreign regions in which no
// machine with that service names the route's host.
func leftOut(r route.Route, machines []endpoint.Endpoint) (unlabelled, regions []string) {
	anyHost := route.SelectorOf(r)
	anyHost.Host = ""
	naming := map[string]bool{} // by region
	for i := range machines {
		e := &machines[i]
		switch _, hasService := anyHost.Of(e); {
		case !hasService:
		case e.HostNames == nil:
			unlabelled = append(unlabelled, e.Region+"/"+e.Machine)
		case endpoint.ServesHost(e, r.Host):
			naming[e.Region] = true
		case !endpoint.AtHome(e):
			regions = append(regions, e.Region)
		}
	}
	regions = slices.DeleteFunc(regions, func(region string) bool { return naming[region] })
	slices.Sort(unlabelled)
	slices.Sort(regions)
	return slices.Compact(unlabelled), slices.Compact(regions)
}

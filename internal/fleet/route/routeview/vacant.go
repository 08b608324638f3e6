package routeview

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// VacancyWarning returns one warning for all routes of an edge that have answered 503 for [alarm.WarnAfter],
// although their apps still run. It describes the one that did so last.
func VacancyWarning(home string, table *route.Table, runs func(app string) bool, now time.Time) (out alarm.Findings) {
	var vacant []route.Route
	for _, site := range table.Sites() {
		for _, r := range site.Routes {
			if r.Host == site.Host && r.Vacant() && now.Sub(r.VacantSince) >= alarm.WarnAfter && runs(r.App) {
				vacant = append(vacant, r)
			}
		}
	}
	if len(vacant) == 0 {
		return nil
	}
	slices.SortStableFunc(vacant, func(a, b route.Route) int { return b.VacantSince.Compare(a.VacantSince) })
	var names []string
	for _, r := range vacant {
		names = append(names, r.Pattern.String())
	}
	out.Raise(alarm.RouteUnserved, alarm.Args{
		"route": names[0], "app": vacant[0].App, "routes": alarm.Abbreviate(names), "others": alarm.Abbreviate(names[1:]), "home": home,
	})
	return out
}

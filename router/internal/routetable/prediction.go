package routetable

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routewire"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/ownquery"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

const routedSQL = `SELECT DISTINCT app, metadata, services FROM fleet_current WHERE instr(metadata, '"routes"') > 0`

// labelClaims are the claims that the regions' machines make. The value says that all machines with
// that claim are home-only.
type labelClaims map[route.Claim]bool

// predictRoutes returns what an edge without history would decide: in the place of a named edge, or
// else in each region.
func (r *Reader) predictRoutes(ctx context.Context, named *overview.Edge, q *routerv1.RouteQuery) (out []routeview.Edge, err error) {
	claims, gap, err := r.readClaims(ctx)
	if err != nil {
		return nil, err
	}
	regions := map[string]*routerv1.RegionInfo{}
	places := map[string]endpoint.Place{}
	for _, info := range r.cfg.Directory.RegionInfos() {
		regions[info.GetRegion()] = info
		places[routeview.NewEdge+info.GetRegion()] = endpoint.Place{Home: info.GetRegion(), Locality: info.GetLocality()}
	}
	if named != nil {
		places = map[string]endpoint.Place{named.Name: endpoint.PlaceOf(named.Report.GetPlace())}
	}
	decisions := r.cfg.Decisions.all()
	for name, place := range places {
		var usable []route.Claim
		for c, homeOnly := range claims {
			if place.MayUse(c.Region, homeOnly || regions[c.Region].GetHomeOnly()) {
				usable = append(usable, c)
			}
		}
		table := routewire.Encode(route.Decide(&route.Table{}, usable, route.Edge{
			Home: place.Home, Decisions: decisions, Now: time.Now(),
			Distance:   func(region string) int { return int(place.Distance(region, regions[region].GetLocality())) },
			RunsAtHome: func(app string) bool { return r.cfg.Directory.Runs(place.Home, app) },
		}), q)
		table.Home = place.Home
		e := edgeWithTable(name, table)
		e.Error = cmp.Or(e.Error, gap)
		out = append(out, e)
	}
	return out, nil
}

// readClaims asks all regions for their claims. gap says why some may be missing.
func (r *Reader) readClaims(ctx context.Context) (claims labelClaims, gap string, err error) {
	claims = labelClaims{}
	req := &routerv1.QueryRequest{Sql: routedSQL, TimeoutMs: AskTimeout.Milliseconds()}
	err = r.cfg.Query(ownquery.Mark(ctx), req, func(resp *routerv1.QueryResponse) error {
		for _, row := range resp.GetRows() {
			if v := row.GetValues(); len(v) == 3 {
				claims.add(resp.GetRegion(), string(v[0].GetText()), string(v[1].GetText()), v[2].GetText())
			}
		}
		if end := resp.GetEnd(); end != nil && !end.GetComplete() {
			gap = gapOf(coverage.FromProtos(end.GetCoverage()))
		}
		return nil
	})
	return claims, gap, err
}

func (l labelClaims) add(region, app, metadata string, servicesJSON []byte) {
	var services []endpoint.Service
	if json.Unmarshal(servicesJSON, &services) != nil || fleet.App(app).Check() != nil {
		return
	}
	for _, c := range route.ClaimsOf(region, app, trait.Routes(metadata), services) {
		if homeOnly, found := l[c]; homeOnly || !found {
			l[c] = trait.HomeOnly(metadata)
		}
	}
}

func gapOf(parts []coverage.Part) string {
	var silent []string
	for _, p := range parts {
		if !p.State.Covered() {
			silent = append(silent, string(p.Region))
		}
	}
	if len(silent) == 0 {
		return "the list of regions may be out of date"
	}
	return "current data is missing from " + alarm.JoinNames(silent)
}

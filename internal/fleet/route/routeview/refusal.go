package routeview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Refusal is a claim that the edges of one home refuse.
type Refusal struct {
	Route   string       `json:"route"`
	App     string       `json:"app"`
	Service string       `json:"service"`
	Region  string       `json:"region"`
	Reason  string       `json:"reason" doc:"taken, host-of-home, wildcard, not-healthy or too-many"`
	Holder  string       `json:"holder" doc:"the app that is in its way; empty for none"`
	Decided bool         `json:"decided" doc:"an operator has accepted the holder or its successor"`
	Because string       `json:"because"`
	Steps   []alarm.Step `json:"steps"`
	Home    string       `json:"home"`
	Edges   []string     `json:"edges"`
}

// refusals merges the chosen refusals of all edges.
func (t Tables) refusals(choose func(Edge, route.Refusal) bool) []Refusal {
	out := []Refusal{}
	index := map[[7]string]int{}
	for _, e := range t.answered() {
		for _, r := range e.Table.Refusals() {
			if !choose(e, r) {
				continue
			}
			key := [7]string{r.Label.String(), r.App, r.Region, string(r.Reason) + string(causeOf(r)), r.Holder.App, strconv.FormatBool(r.Decided), e.Home}
			if _, found := index[key]; !found {
				index[key] = len(out)
				out = append(out, refusalOf(e.Home, r, e.Table.Refusals()))
			}
			row := &out[index[key]]
			row.Edges = with(row.Edges, e.Name)
		}
	}
	slices.SortStableFunc(out, func(a, b Refusal) int { return cmp.Compare(a.Route, b.Route) })
	return out
}

// refusalOf describes one of all the refusals of an edge.
func refusalOf(home string, r route.Refusal, all []route.Refusal) Refusal {
	out := Refusal{
		Route: r.Pattern.String(), App: r.App, Service: r.Service, Region: r.Region, Reason: string(r.Reason),
		Holder: r.Holder.App, Decided: r.Decided, Steps: []alarm.Step{}, Home: home,
	}
	if r.Reason == route.NotHealthy {
		out.Because = fmt.Sprintf("App %s in region %s claims the route %s, and gets it with its first healthy machine there. "+
			"Until then, app %s in region %s keeps the requests of %s.", r.App, r.Region, r.Pattern, r.Holder.App, r.Holder.Region, r.Holder.Pattern)
		return out
	}
	a := alarm.New(causeOf(r), nil, argsOf(home, r, all))
	out.Because = a.Text
	out.Steps = a.Steps
	if r.Decided {
		out.Because += " An operator has accepted one of the two. A route moves to an accepted app once that app takes traffic."
	}
	if losesToHome(home, r, all) {
		out.Because += " While machines in " + home + " claim the route, no acceptance gives it to an app that claims it only elsewhere."
	}
	return out
}

// losesToHome reports whether a claim is foreign, and the home claims the same pattern. If the home's
// machines have left and their app serves the route from abroad, it errs towards true.
func losesToHome(home string, r route.Refusal, all []route.Refusal) bool {
	if r.Region == home || r.Reason != route.Taken {
		return false
	}
	if r.Holder.Region == home && !r.Holder.Vacant() {
		return true
	}
	return slices.ContainsFunc(all, func(other route.Refusal) bool {
		return other.Region == home && other.Reason == route.Taken && other.Pattern == r.Pattern
	})
}

func causeOf(r route.Refusal) alarm.Cause {
	switch {
	case r.Reason == route.TooMany:
		return alarm.RoutesOverLimit
	case r.Reason == route.Wildcard:
		return alarm.RouteWildcard
	case r.Reason == route.HostOfHome:
		return alarm.RouteHostOfHome
	case r.Holder.Vacant():
		return alarm.RouteVacant
	case r.Holder.App == r.App:
		return alarm.RouteServices
	}
	return alarm.RouteTaken
}

// argsOf returns at most eight arguments, as routers demand. None names the edge, so the edges of one
// home raise one alarm.
func argsOf(home string, r route.Refusal, all []route.Refusal) alarm.Args {
	if r.Reason == route.TooMany {
		return alarm.Args{
			"region": r.Region, "limit": strconv.Itoa(route.MaxOfRegion), "paths": strconv.Itoa(route.MaxOfWildcard),
			"example": r.Pattern.String(), "example_app": r.App,
		}
	}
	args := alarm.Args{
		"route": r.Pattern.String(), "app": r.App, "service": r.Service, "region": r.Region,
		"holder": r.Holder.App, "home": home, "edges": "all edges of all regions",
	}
	if home != "" {
		args["edges"] = "the edges of " + home
	}
	wouldAccept := r.Reason == route.HostOfHome && r.Holder.App == r.App
	if !wouldAccept && !r.Decided && !r.Holder.Vacant() {
		args["keep"] = r.Holder.App
	}
	isAccepted := r.Decided && r.Reason == route.Taken && !r.Holder.Accepted
	if causeOf(r) != alarm.RouteServices && (isAccepted || losesToHome(home, r, all)) {
		delete(args, "service") // and with it the step that accepts the claim, which would move no request
	}
	return args
}

// MaxFindings is the number of refused claims that get an alarm of their own at one edge.
const MaxFindings = 8

// Findings returns the alarms of an edge's refusals, first those whose requests fail. A claim that only
// waits for a healthy machine has none, because a deploy begins that way.
func Findings(home string, refusals []route.Refusal) (out alarm.Findings) {
	seen := map[[3]string]bool{}
	for _, failing := range []bool{true, false} {
		for _, r := range refusals {
			subject := [3]string{r.Host, r.Path, r.App}
			if r.Reason == route.TooMany || r.Reason == route.Wildcard { // one for each region, however many previews it has
				subject = [3]string{r.Region, string(r.Reason)}
			}
			if r.Decided || r.Reason == route.NotHealthy || seen[subject] || (causeOf(r) == alarm.RouteVacant) != failing {
				continue
			}
			if len(out) == MaxFindings {
				out.Raise(alarm.RoutesRefused, alarm.Args{"limit": strconv.Itoa(MaxFindings)})
				return out
			}
			seen[subject] = true
			out.Raise(causeOf(r), argsOf(home, r, refusals))
		}
	}
	return out
}

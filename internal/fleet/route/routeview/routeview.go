// Package routeview puts the routes of several edges into words, for the commands, the page and the
// alarms. Each edge decides its own routes, so every row names the edges that have it. All functions
// are pure.
package routeview

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// Tables are the answers of the edges to one query.
type Tables struct {
	Sources
	Decisions []route.Decision
}

// Sources says where an answer comes from.
type Sources struct {
	Edges     []Edge `json:"edges"`
	Unasked   int    `json:"unasked" doc:"number of further edges, which a large fleet leaves out"`
	Predicted bool   `json:"predicted" doc:"no such edge keeps routes, so this is what new edges would decide"`
	Complete  bool   `json:"complete" doc:"no edge has an error"`
}

// NewEdge and a region make the name of an edge that a prediction assumes. No real edge has such a name.
const NewEdge = "new@"

// Edge is one edge that was asked.
type Edge struct {
	Name    string   `json:"edge"`
	Home    string   `json:"home"`
	Domains []string `json:"domains,omitempty"`
	Error   string   `json:"error,omitempty" doc:"why some or all of its routes are missing"`

	Settings string `json:"settings,omitempty" doc:"for a URL: the settings files that apply, or why they close it"`
	Closed   bool   `json:"closed,omitempty" doc:"for a URL: it gets 503 because of settings"`

	Table *route.Table `json:"-"` // nil if it has not answered
}

// SchemaName returns the type's name in the OpenAPI document.
func (Edge) SchemaName() string { return "RouteEdge" }

func (e Edge) serves(host string) bool { return route.Edge{Domains: e.Domains}.Serves(host) }

func (s Sources) answered() []Edge {
	return slices.DeleteFunc(slices.Clone(s.Edges), func(e Edge) bool { return e.Table == nil })
}

// The states of a route.
const (
	Active = "active"
	Vacant = "vacant"
)

// Route is a route on which some edges agree.
type Route struct {
	Route     string   `json:"route"`
	Host      string   `json:"host"`
	Path      string   `json:"path"`
	App       string   `json:"app"`
	Service   string   `json:"service"`
	Protocol  string   `json:"protocol"`
	State     string   `json:"state" doc:"active, or vacant if no machine claims it"`
	ExpiresMS int64    `json:"expires_unix_ms,omitempty"`
	Accepted  bool     `json:"accepted"`
	Regions   []string `json:"regions" doc:"whose claims the edges follow"`
	Homes     []string `json:"homes"`
	Edges     []string `json:"edges"`
	Differs   []string `json:"differs_at,omitempty" doc:"edges that serve its domain, and have another route or none"`
}

// Decision is what an operator has said about a route.
type Decision struct {
	Route string `json:"route"`
	App   string `json:"app" doc:"empty for a removal"`
	Home  string `json:"home" doc:"empty for all edges"`
	AtMS  int64  `json:"at_unix_ms"`
}

// List has the routes of some edges.
type List struct {
	Routes    []Route    `json:"routes"`
	Refused   []Refusal  `json:"refused"`
	Decisions []Decision `json:"decisions"`
	Sources
}

// SchemaName returns the type's name in the OpenAPI document.
func (List) SchemaName() string { return "RouteList" }

// List returns all routes, sorted.
func (t Tables) List() List {
	out := List{Sources: t.Sources, Decisions: []Decision{}}
	out.Routes = t.routes(func(e Edge) []route.Route { return e.Table.All() })
	out.Refused = t.refusals(func(Edge, route.Refusal) bool { return true })
	for _, d := range t.Decisions {
		out.Decisions = append(out.Decisions, Decision{Route: d.Pattern.String(), App: d.App, Home: d.Home, AtMS: d.At.UnixMilli()})
	}
	return out
}

// routes merges the chosen routes of all edges.
func (t Tables) routes(choose func(Edge) []route.Route) []Route {
	out := []Route{}
	index := map[[5]string]int{}
	for _, e := range t.answered() {
		for _, r := range choose(e) {
			row := rowOf(r)
			key := [5]string{row.Route, row.App, row.Service, row.Protocol, row.State}
			if _, found := index[key]; !found {
				index[key] = len(out)
				out = append(out, row)
			}
			out[index[key]].add(e, r)
		}
	}
	for i, r := range out {
		for _, e := range t.Edges {
			if e.Error == "" && e.serves(r.Host) && !slices.Contains(r.Edges, e.Name) {
				out[i].Differs = append(out[i].Differs, e.Name)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Route) int { return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Path, b.Path)) })
	return out
}

func rowOf(r route.Route) Route {
	row := Route{Route: r.Pattern.String(), Host: r.Host, Path: r.Path, App: r.App, Service: r.Service, Protocol: r.Protocol, State: Active, Homes: []string{}}
	if r.Vacant() {
		row.State = Vacant
	}
	return row
}

func (r *Route) add(e Edge, from route.Route) {
	r.Edges = with(r.Edges, e.Name)
	r.Homes = with(r.Homes, e.Home)
	r.Regions = with(r.Regions, from.Region)
	r.Accepted = r.Accepted || from.Accepted
	if from.Vacant() {
		r.ExpiresMS = max(r.ExpiresMS, from.VacantSince.Add(route.KeepFor).UnixMilli())
	}
}

// with adds a name to a sorted set, unless it is empty.
func with(set []string, name string) []string {
	if i, found := slices.BinarySearch(set, name); !found && name != "" {
		return slices.Insert(set, i, name)
	}
	return set
}

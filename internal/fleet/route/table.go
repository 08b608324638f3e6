package route

import (
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

// Table has the routes of one edge. It is never modified, and neither are the slices that it returns.
// The zero Table is empty.
type Table struct {
	routes   []Route
	refusals []Refusal
	sites    []Site
	byHost   map[string][]Route
}

// Site has all routes that can apply to a host name or wildcard. A proxy takes the site of the exact
// name, or else that of its wildcard. It uses the first route that includes the path, and answers 404
// if there is none. It never tries a second site.
type Site struct {
	Host   string
	Routes []Route // the longest path first; those inherited from a wildcard keep the wildcard as their Host
}

// NewTable returns the table of an edge with a home, which may be empty. It takes over the slices.
func NewTable(home string, routes []Route, refusals []Refusal) *Table {
	slices.SortFunc(routes, func(a, b Route) int { return ComparePatterns(a.Pattern, b.Pattern) })
	t := &Table{routes: routes, refusals: refusals, byHost: map[string][]Route{}}
	for _, r := range routes {
		if t.byHost[r.Host] == nil {
			t.sites = append(t.sites, Site{Host: r.Host})
		}
		t.byHost[r.Host] = append(t.byHost[r.Host], r)
	}
	for i := range t.sites {
		s := &t.sites[i]
		s.Routes = t.byHost[s.Host]
		if wildcard := WildcardOf(s.Host); wildcard != s.Host {
			s.Routes = inherit(home, s.Routes, t.byHost[wildcard])
		}
		slices.SortStableFunc(s.Routes, longestFirst)
		t.byHost[s.Host] = s.Routes
		for j := range slices.Backward(s.Routes) {
			fillVacancy(&s.Routes[j], s.Routes[j+1:], t.byHost[WildcardOf(s.Host)])
		}
	}
	return t
}

// fillVacancy lets a vacant route serve if the next wider route leads to the same machines. Otherwise an
// app that replaces a.example.com with *.example.com would answer 503 there for a day.
func fillVacancy(r *Route, shorter, wildcard []Route) {
	if !r.Vacant() {
		return
	}
	wider, found := first(shorter, r.Path)
	if !found {
		wider, found = first(wildcard, r.Path)
	}
	if found && !wider.Vacant() && wider.App == r.App && wider.Service == r.Service && wider.Region == r.Region {
		r.VacantSince = time.Time{}
		r.Protocol = wider.Protocol
		r.SkipsHome = wider.SkipsHome
	}
}

// inherit adds a wildcard's routes for the paths that a host name's own routes leave free. Between the home
// and another region, the home wins, unless the foreign route is welcome, or the home's wildcard is vacant.
func inherit(home string, own, wildcard []Route) []Route {
	isOfHome := slices.ContainsFunc(own, func(r Route) bool { return r.Region == home })
	slices.SortStableFunc(own, longestFirst)
	out := own
	for _, w := range wildcard {
		r, hidden := first(own, w.Path)
		switch {
		case w.Region == home && !w.Vacant() && r.Region != home && !r.isWelcome():
			hidden = hidden && r.Path == w.Path // a site has each path once
		case w.Region != home && !w.isWelcome():
			hidden = hidden || isOfHome
		}
		if !hidden {
			out = append(out, w)
		}
	}
	return out
}

func longestFirst(a, b Route) int { return len(b.Path) - len(a.Path) }

// All returns the routes, sorted by host and path. One that is vacant here may serve in Sites and Match:
// see fillVacancy.
func (t *Table) All() []Route { return t.routes }

// Sites returns the routes as proxies need them, sorted by host.
func (t *Table) Sites() []Site { return t.sites }

// Refusals returns the first 1,000 refused claims, in the edge's order of regions.
func (t *Table) Refusals() []Refusal { return t.refusals }

// Match returns the route of a request. host is its Host header, in which letter case, a port and a
// final dot do not count. escapedPath is its path as it was sent, without the query.
func (t *Table) Match(host, escapedPath string) (Route, bool) {
	host, _, _ = strings.Cut(host, ":")
	return first(t.site(lower(strings.TrimSuffix(host, "."))), CleanPath(escapedPath))
}

func (t *Table) site(host string) []Route {
	if routes := t.byHost[host]; routes != nil {
		return routes
	}
	return t.byHost[WildcardOf(host)]
}

func first(routes []Route, path string) (Route, bool) {
	for i := range routes {
		if routes[i].includes(path) {
			return routes[i], true
		}
	}
	return Route{}, false
}

// CleanPath returns the path by which a request is matched. It decodes escapes, merges slashes, and
// resolves "." and "..".
func CleanPath(escaped string) string {
	decoded, err := url.PathUnescape(escaped)
	if err != nil {
		decoded = escaped
	}
	if !strings.HasPrefix(decoded, "/") {
		decoded = "/" + decoded
	}
	return path.Clean(decoded)
}

package routeview

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route"
)

// URL is what counts of a URL.
type URL struct {
	Text string `json:"url"`
	Host string `json:"host"`
	Path string `json:"path" doc:"as it is matched"`

	sentHost, sentPath string
}

// ParseURL parses a URL, which may lack its scheme.
func ParseURL(text string) (URL, error) {
	full := text
	if slash := strings.Index(text, "/"); slash < 1 || !strings.HasPrefix(text[slash-1:], "://") {
		full = "https://" + text
	}
	u, err := url.Parse(full)
	if err != nil || u.Hostname() == "" || len(u.Hostname()) > route.MaxHost+1 {
		return URL{}, fmt.Errorf("URL %.80q: want one such as https://shop.example.com/api", text)
	}
	if strings.ContainsFunc(u.Host, func(r rune) bool { return r > '~' }) {
		return URL{}, fmt.Errorf("URL %.80q: write an international host name in Punycode (xn--)", text)
	}
	host := strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	return URL{Text: text, Host: host, Path: route.CleanPath(u.EscapedPath()), sentHost: u.Host, sentPath: u.EscapedPath()}, nil
}

// PrivateApp returns APP if the host is APP.firebreak.internal, and else "".
func (u URL) PrivateApp() string {
	app, isPrivate := strings.CutSuffix(u.Host, "."+route.PrivateDomain)
	if !isPrivate || fleet.App(app).Check() != nil {
		return ""
	}
	return app
}

// wouldLeadTo reports whether an edge would send the URL to a refused claim, if it accepted that claim.
func (u URL) wouldLeadTo(e Edge, r route.Refusal) bool {
	routes := []route.Route{{Pattern: r.Pattern, Region: r.Region, Accepted: true}}
	if _, found := route.NewTable(e.Home, routes, nil).Match(u.sentHost, u.sentPath); !found {
		return false
	}
	if current, found := e.Table.Match(u.sentHost, u.sentPath); found && current.Pattern != r.Pattern {
		routes = append(routes, current)
	}
	winner, _ := route.NewTable(e.Home, routes, nil).Match(u.sentHost, u.sentPath)
	return winner.Pattern == r.Pattern
}

// Match says where a URL leads.
type Match struct {
	URL
	Route     *Route    `json:"route" doc:"the one that most edges have; null if none has one"`
	Because   string    `json:"because"`
	Edge      string    `json:"edge" doc:"one edge with that answer"`
	SkipsHome bool      `json:"skips_home" doc:"the machines in that edge's home do not claim the route, so they do not serve it"`
	Others    []Route   `json:"others" doc:"the routes of edges that disagree"`
	Refused   []Refusal `json:"refused"`
	Sources
}

// SchemaName returns the type's name in the OpenAPI document.
func (Match) SchemaName() string { return "RouteMatch" }

// Match returns where a URL leads. The tables need only the routes of its host name and its wildcard.
func (t Tables) Match(u URL) Match {
	out := Match{URL: u, Sources: t.Sources}
	out.Refused = t.refusals(u.wouldLeadTo)
	skipsHome := map[string]bool{}
	out.Others = t.routes(func(e Edge) []route.Route {
		if r, found := e.Table.Match(u.sentHost, u.sentPath); found {
			skipsHome[e.Name] = r.SkipsHome
			return []route.Route{r}
		}
		return nil
	})
	if len(out.Others) == 0 {
		out.Because = out.whyNone()
		return out
	}
	slices.SortStableFunc(out.Others, func(a, b Route) int { return len(b.Edges) - len(a.Edges) })
	r := out.Others[0]
	out.Route = &r
	out.Others = out.Others[1:]
	out.Edge = r.Edges[max(0, slices.IndexFunc(r.Edges, func(name string) bool { return !skipsHome[name] }))]
	out.SkipsHome = skipsHome[out.Edge]
	out.Because = fmt.Sprintf("The route %s leads to the service %s of app %s.", r.Route, r.Service, r.App)
	if r.State == Vacant {
		out.Because = fmt.Sprintf("The route %s is kept for app %s, but no machine claims it, so the answer is 503.", r.Route, r.App)
	}
	return out
}

func (m Match) whyNone() string {
	const none = "No route matches, so the answer is 404, unless the proxy has a default site: "
	edges := m.answered()
	var domains, near []string
	for _, e := range edges {
		for _, domain := range e.Domains {
			domains = with(domains, domain)
		}
		for _, r := range e.Table.All() {
			near = with(near, r.Pattern.String())
		}
	}
	switch {
	case m.PrivateApp() != "":
		return "This private name needs no route: it leads to all machines of app " + m.PrivateApp() + "."
	case len(edges) == 0:
		return "No edge has answered, so the route is unknown."
	case strings.HasSuffix(m.Host, "."+route.PrivateDomain):
		return none + "a private listener serves only APP.firebreak.internal."
	case !slices.ContainsFunc(edges, func(e Edge) bool { return e.serves(m.Host) }):
		return none + "the key proxy.domains allows only " + alarm.JoinNames(domains) + "."
	case len(m.Refused) > 0:
		return none + "the claim of app " + m.Refused[0].App + " is refused."
	case len(near) > 0:
		return none + "the nearest routes are " + alarm.JoinNames(near) + "."
	}
	return none + "no machine claims this host name, or only one that is home-only in another region, or outside the edge's failover list."
}

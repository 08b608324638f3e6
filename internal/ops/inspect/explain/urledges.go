package explain

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
)

// Destination says where some edges send a URL. They have the same home and route, and the first
// of them stands for all.
type Destination struct {
	Edges  []string `json:"edges"`
	Home   string   `json:"home"`
	GoesTo string   `json:"goes_to"`

	route int // index among the answer's routes; negative for none
}

// maxAsked limits the destinations that are asked for at once. Each answer has all machines of an app.
const maxAsked = 8

// findDestinations describes the other edges too, if their homes or routes differ.
func (a *URLAnswer) findDestinations(ctx context.Context, c *client.Client) {
	all := a.groupEdges()
	if len(all) < 2 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout())
	defer cancel()
	texts, errs := client.AllAtMost(maxAsked, all, func(d Destination) (string, error) {
		return goesTo(ctx, c, a.Text, d.Edges[0])
	})
	for i := range all {
		all[i].GoesTo = texts[i]
		if errs[i] != nil {
			all[i].GoesTo = "unknown: " + errs[i].Error()
		}
	}
	if slices.ContainsFunc(all, func(d Destination) bool { return d.GoesTo != all[0].GoesTo }) {
		a.Destinations = all
	}
}

// groupEdges groups the edges that have answered by home and route.
func (a *URLAnswer) groupEdges() (all []Destination) {
	if a.Route == nil || a.Predicted {
		return nil
	}
	routes := append([]routeview.Route{*a.Route}, a.Others...)
	for _, e := range a.Edges {
		if e.Error != "" {
			continue
		}
		route := slices.IndexFunc(routes, func(r routeview.Route) bool { return slices.Contains(r.Edges, e.Name) })
		i := slices.IndexFunc(all, func(d Destination) bool { return d.Home == e.Home && d.route == route })
		if i < 0 {
			i = len(all)
			all = append(all, Destination{Home: e.Home, route: route})
		}
		all[i].Edges = append(all[i].Edges, e.Name)
	}
	return all
}

// goesTo says where one edge sends a URL.
func goesTo(ctx context.Context, c *client.Client, text, edge string) (string, error) {
	var m routeview.Match
	if err := getRoutes(ctx, c, matchPath(text, edge), &m); err != nil {
		return "", err
	}
	switch {
	case !m.Complete:
		return "unknown: the edge did not answer", nil
	case m.Route == nil:
		return "nowhere: no route matches (404)", nil
	case m.Route.State == routeview.Vacant:
		return "nowhere: no machine claims the route (503)", nil
	}
	var app struct{ Pool poolview.Pool }
	err := c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error { return conn.Get(ctx, queryOf(m).path(), &app) })
	var shares []string
	for _, r := range app.Pool.Regions {
		if r.Share > 0 {
			shares = append(shares, fmt.Sprintf("%s (%s)", r.Region, poolview.Percent(r.Share)))
		}
	}
	if len(shares) == 0 {
		return "app " + m.Route.App + ", which has no machine for this edge", err
	}
	return "app " + m.Route.App + " in " + strings.Join(shares, ", "), err
}

func matchPath(text, edge string) string {
	return "routes/match?" + url.Values{"url": {text}, "edge": {edge}}.Encode()
}

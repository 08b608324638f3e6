package explain

import (
	"context"
	"net/url"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// URLAnswer says where a URL leads, and which machines get its requests.
type URLAnswer struct {
	routeview.Match
	Explanation *Answer       `json:"explanation,omitempty"` // nil without an active route or a private name
	Attention   []alarm.Alarm `json:"attention"`             // about the edges and the labels, unless Explanation has them
	Notes       []string      `json:"notes"`                 // what else may make a request fail or go astray

	Destinations []Destination `json:"destinations,omitempty"` // only if the edges send the URL to different places
}

// URL explains a URL at one edge. With an empty name it asks all edges, and explains the pool of one.
func URL(ctx context.Context, c *client.Client, text, edgeName string) (a URLAnswer, err error) {
	err = getRoutes(ctx, c, matchPath(text, edgeName), &a.Match)
	if err != nil {
		return a, err
	}
	if a.Route == nil && a.PrivateApp() != "" {
		return a, a.explainPrivateApp(ctx, c, edgeName)
	}
	if a.Route != nil && a.Route.State != routeview.Vacant {
		if err := a.explainApp(ctx, c, edgeName); err != nil {
			return a, err
		}
	}
	a.findSettings()
	a.findDestinations(ctx, c)
	var around overview.Fleet
	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error { return conn.Get(ctx, "fleet", &around) })
	a.findAttention(around.Alarms)
	a.findNotes()
	return a, err
}

// queryOf returns the query for the pool of a match that has a route.
func queryOf(m routeview.Match) Query {
	q := Query{App: m.Route.App, Service: m.Route.Service, Edge: m.Edge}
	q.ofRoute = url.Values{"protocol": {m.Route.Protocol}, "skips_home": {strconv.FormatBool(m.SkipsHome)}}
	host, _, _ := strings.Cut(m.Route.Route, "/")
	q.ofRoute.Set("host", host)
	return q
}

func (a *URLAnswer) explainApp(ctx context.Context, c *client.Client, edgeName string) error {
	q := queryOf(a.Match)
	app, err := App(ctx, c, q)
	if err != nil && q.Edge != edgeName { // the router does not know the place of every edge
		q.Edge = ""
		app, err = App(ctx, c, q)
	}
	a.Explanation = &app
	return err
}

// explainPrivateApp explains the app of a private name. No route, label or settings file concerns that.
func (a *URLAnswer) explainPrivateApp(ctx context.Context, c *client.Client, edgeName string) error {
	app, err := App(ctx, c, Query{App: a.PrivateApp(), Edge: edgeName})
	a.Explanation = &app
	a.Attention = []alarm.Alarm{}
	a.Notes = []string{}
	return err
}

// RouteQuery selects routes. An empty field selects all.
type RouteQuery struct{ Edge, App, Host string }

// Routes lists the routes of the edges.
func Routes(ctx context.Context, c *client.Client, q RouteQuery) (list routeview.List, err error) {
	err = getRoutes(ctx, c, "routes?"+url.Values{"edge": {q.Edge}, "app": {q.App}, "host": {q.Host}}.Encode(), &list)
	return list, err
}

func getRoutes(ctx context.Context, c *client.Client, path string, into any) error {
	return c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		return conn.Get(ctx, path, into)
	})
}

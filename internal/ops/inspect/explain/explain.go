// Package explain says which machines of an app get traffic, and why the others get none. It asks one
// router for the app, the fleet and the holds. Package endpoint chooses the machines, as it does for
// proxies; this package adds the reasons, and the next command for each problem.
package explain

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/canaryadmin"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// Answer says which machines of an app get traffic, and why.
type Answer struct {
	App     string `json:"app"`
	Tag     string `json:"tag,omitempty"` // only the machines with this tag count; empty for all
	Service string `json:"service"`       // whose traffic is explained; empty if no machine has a port
	Router  string `json:"router"`        // name of the router that was asked

	// Age of the router's list of apps and regions; negative if it never had one.
	DirectoryAgeMS int64 `json:"directory_age_ms"`

	Regions   []Region         `json:"regions"`
	Machines  []Machine        `json:"machines"`  // machines that get traffic come first, the best first
	Attention []alarm.Alarm    `json:"attention"` // problems that keep traffic away, each with the next command
	Coverage  coverage.Entries `json:"coverage"`
	Complete  bool             `json:"complete"`
	Warnings  []string         `json:"warnings,omitempty"` // closed paths to the app's regions, findings that are cut off, and an outdated list of the home

	AppWarnings []alarm.Alarm `json:"app_warnings,omitempty"` // the router's warnings that name the app

	Requests []requestcount.App `json:"requests,omitempty"` // of the whole app at all edges, by region

	Pool         *poolview.Pool `json:"pool,omitempty"` // of the edge in the query
	EdgeWithHome string         `json:"-"`              // if the query names no edge: one whose pool may differ from this answer

	// Set only if no machine of the app is known.
	Changes  []history.Change `json:"changes,omitempty"`   // recent changes of the app, the newest first
	Near     []string         `json:"near,omitempty"`      // apps with similar names
	WhyEmpty []string         `json:"why_empty,omitempty"` // what the sources that know the app say

	brokenProxies []string // whose check hangs or fails; with Pool, at most its edge
}

// Query names the traffic to explain.
type Query struct {
	App     string
	Tag     string // empty means all machines
	Service string // empty means http
	Edge    string // empty means an edge without a home, near the router

	ofRoute url.Values // more parameters, which limit the pool of Edge to that of a route
}

// path returns the part of the router's API that answers the query.
func (q Query) path() string {
	if q.Edge == "" {
		return "apps/" + url.PathEscape(q.App)
	}
	name := q.App
	if q.Tag != "" {
		name += "+" + q.Tag
	}
	values := url.Values{"edge": {q.Edge}, "service": {q.Service}}
	maps.Copy(values, q.ofRoute)
	return "apps/" + url.PathEscape(name) + "?" + values.Encode()
}

// App explains the traffic of one service of an app, as the first router to answer sees it.
func App(ctx context.Context, c *client.Client, q Query) (a Answer, err error) {
	app := q.App
	err = c.AskRouter(ctx, func(ctx context.Context, conn *client.Conn) error {
		v, err := fetch(ctx, conn, q)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(v.holds, func(h canaryadmin.Hold) bool { return h.App == app }) {
			v.passed = fetchPassed(ctx, c, app)
		}
		a = Answer{App: app, Tag: q.Tag, Router: conn.At.Name}
		if err := a.explain(v, q.Service); err != nil {
			return fmt.Errorf("%v: %w", conn.At, err)
		}
		if !a.isUnknown() {
			return nil
		}
		a.Near = slices.DeleteFunc(v.app.Near, func(name string) bool { return name == app })
		a.WhyEmpty = whyEmpty(ctx, conn, app)
		var recent struct{ Changes []history.Change }
		err = conn.Get(ctx, fmt.Sprintf("changes?limit=%d&app=%s", maxChanges, url.QueryEscape(app)), &recent)
		a.Changes = changesOf(app, recent.Changes)
		return err
	})
	return a, err
}

// view is what one router knows.
type view struct {
	app struct {
		Locality       string // of the router
		DirectoryAgeMS int64  `json:"directory_age_ms"`
		Machines       []json.RawMessage
		Regions        []appRegion
		Coverage       coverage.Entries
		Complete       bool
		Near           []string
		Pool           *poolview.Pool
		Probes         poolview.Probes // only without Pool
	}
	fleet overview.Fleet
	holds []canaryadmin.Hold

	passed map[[3]string]bool // see fetchPassed; nil unless the app has a hold
}

// appRegion is a region that has reported machines of the app.
type appRegion struct {
	Region, Locality string
	AtLeast          int `json:"at_least"`
	Draining         bool
}

// fetch makes three requests to a router at once. The first error ends the others.
func fetch(ctx context.Context, conn *client.Conn, q Query) (*view, error) {
	var v view
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return conn.Get(ctx, q.path(), &v.app) })
	group.Go(func() error { return conn.Get(ctx, "fleet", &v.fleet) })
	group.Go(func() error {
		reply, err := conn.Router().ListCanaries(ctx, &routerpb.ListCanariesRequest{})
		v.holds = canaryadmin.HoldsOf(reply.GetHolds())
		return err
	})
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if len(v.app.Coverage) == 0 {
		return nil, client.ErrNoRegions
	}
	return &v, nil
}

// explain fills in the answer from a router's view.
func (a *Answer) explain(v *view, service string) error {
	a.DirectoryAgeMS, a.Coverage, a.Complete = v.app.DirectoryAgeMS, v.app.Coverage, v.app.Complete
	a.Machines, a.Attention = []Machine{}, []alarm.Alarm{}
	reports := map[string]appRegion{}
	for _, r := range v.app.Regions {
		reports[r.Region] = r
	}
	for _, raw := range v.app.Machines {
		m, err := parseMachine(raw)
		if err != nil {
			return fmt.Errorf("parse a machine: %w", err)
		}
		report, entry := reports[m.Region], a.Coverage[m.Region]
		m.listed.Locality, m.listed.Drained, m.listed.Silent = report.Locality, report.Draining, !entry.Covered()
		m.Because, m.AgeMS = m.reason(v.fleet.Nodes, entry)
		a.Machines = append(a.Machines, m)
	}
	a.markHeld(v)
	a.chooseMachines(v.app.Locality, service)
	a.explainRegions(reports, v.fleet)
	a.findAttention(v.fleet, v.holds)
	if v.app.Pool != nil {
		a.applyPool(v.app.Pool)
	} else {
		a.explainEdges(v)
	}
	a.explainHeld()
	a.explainBrokenProxies(v.fleet.Alarms)
	a.findWarnings(v.fleet.Warnings)
	a.Requests = slices.DeleteFunc(v.fleet.Requests, func(r requestcount.App) bool { return r.App != a.App })
	return nil
}

// explainEdges adds where the pools of the edges differ from an answer that is about none of them.
func (a *Answer) explainEdges(v *view) {
	if i := slices.IndexFunc(v.fleet.Edges, func(e overview.Edge) bool { return e.Home != "" }); i >= 0 {
		a.EdgeWithHome = v.fleet.Edges[i].Name
	}
	a.warnOfClosedPaths(v.fleet.Edges)
	a.applyProbes(v.app.Probes)
}

// maxChanges limits Answer.Changes.
const maxChanges = 5

// changesOf returns the last changes of an app, the newest first. A change may
// cover several apps.
func changesOf(app string, all []history.Change) (out []history.Change) {
	for _, some := range slices.Backward(all) {
		for _, c := range some.Each() {
			if c.What == "app" && c.Name == app && len(out) < maxChanges {
				out = append(out, c)
			}
		}
	}
	return out
}

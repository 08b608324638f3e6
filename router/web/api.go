package web

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routeview"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/history"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// regionList is the response with all regions.
type regionList struct {
	Regions []overview.Region `json:"regions"`
	covered
}

type nodeList struct {
	Nodes []overview.Node `json:"nodes"`
	covered
}

type alarmList struct {
	Alarms []alarm.Alarm `json:"alarms"`
	covered
}

type covered struct {
	Coverage coverage.ByRegion `json:"coverage"`
	Complete bool              `json:"complete"`
}

func (h *handler) routes() []httpapi.Route {
	const live = "; sent as newline-delimited JSON or as server-sent events"
	part := func(fn func(f *overview.Fleet, c covered) any) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			p, err := h.Snapshot(r.Context(), 0)
			if err != nil {
				httpapi.Fail(w, err)
				return
			}
			httpapi.Answer(w, fn(p.Fleet, covered{p.Fleet.Coverage, p.Fleet.Complete}), nil)
		}
	}
	return []httpapi.Route{
		{Method: "GET", Path: "/api/v1/status", Summary: "Get the status of this router", Response: &routerv1.StatusResponse{}, Serve: httpapi.Unary(nil, h.Status)},
		{Method: "GET", Path: "/api/v1/fleet", Summary: "Get a summary of the fleet: regions, nodes, edges, alarms, and the picture of the page", Response: overview.Fleet{}, Serve: h.fleet},
		{Method: "GET", Path: "/api/v1/fleet/watch", Summary: "Stream the fleet summary, and then each part of it that changes",
			Stream: `{"fleet": …}, {"region": …}, {"nodes": …}, {"edges": …}, {"picture": …}, {"alarms": …}, {"gone": {"region"}}` + live, Serve: h.watchFleet},
		{Method: "GET", Path: "/api/v1/regions", Summary: "List the regions with their statistics", Response: regionList{},
			Serve: part(func(f *overview.Fleet, c covered) any { return regionList{f.Regions, c} })},
		{Method: "GET", Path: "/api/v1/nodes", Summary: "List all known region nodes, global nodes and routers", Response: nodeList{},
			Serve: part(func(f *overview.Fleet, c covered) any { return nodeList{f.Nodes, c} })},
		{Method: "GET", Path: "/api/v1/hosts", Summary: "List the hosts with their roles; expired=true includes short-lived hosts that have expired", Query: []string{"region", "expired"}, Response: overview.HostList{}, Serve: h.hosts},
		{Method: "GET", Path: "/api/v1/alarms", Summary: "List the current alarms, each with the steps to fix it", Response: alarmList{},
			Serve: part(func(f *overview.Fleet, c covered) any { return alarmList{f.Alarms, c} })},
		{Method: "GET", Path: "/api/v1/nodes/{region}/{node}", Summary: "Get the full status of one node; for a global node or a router, pass 'global' or 'router' as the region", Serve: h.cached(h.node)},
		{Method: "GET", Path: "/api/v1/targets/nodes", Summary: "List the metrics address of every process, for Prometheus http_sd_configs", Serve: h.nodeTargets},
		{Method: "GET", Path: "/api/v1/targets/machines", Summary: "List the machines that have a service (default: metrics), for Prometheus http_sd_configs; includes failing machines, so do not route traffic by it", Query: []string{"service"}, Serve: h.cached(h.machineTargets)},
		{Method: "GET", Path: "/api/v1/history", Summary: "Get the fleet's machine count, update rate and propagation time over the last hour, or up to 168 hours", Query: []string{"hours"}, QueryDoc: historyParameters, Response: history.Curve{}, Serve: h.curve},
		{Method: "GET", Path: "/api/v1/changes", Summary: "List the alarms, operator actions and other changes that this router recorded in the last week", Query: []string{"since", "before", "from", "what", "app", "limit"}, QueryDoc: historyParameters, Response: history.Changes{}, Serve: h.changes},
		{Method: "GET", Path: "/api/v1/changes/watch", Summary: "Stream the recorded changes, and then new ones as they happen", Query: []string{"since", "from", "what", "app"}, QueryDoc: historyParameters, Stream: `{"change": …}` + live, Serve: h.watchChanges},
		{Method: "GET", Path: "/api/v1/app-health", Summary: "List the apps with their healthy machines by region, the worst first; in a large fleet, the counts are some seconds old",
			Query: []string{"name", "status", "limit", "offset"}, QueryDoc: appHealthParameters, Response: applist.List{}, Serve: h.cached(h.appHealth)},
		{Method: "GET", Path: "/api/v1/apps", Summary: "Search the directory for apps by part of their name", Query: []string{"name", "limit", "after", "lost"}, Response: Apps{}, Serve: h.cached(h.apps)},
		{Method: "GET", Path: "/api/v1/apps/{app}", Summary: "List all machines of an app, and why each does or does not get traffic; with 'edge', the key 'pool' has that edge's shares; otherwise 'probes' has what edges have found at unconfirmed machines", Query: []string{"edge", "service", "protocol", "skips_home", "host"}, Serve: h.cached(h.app)},
		{Method: "GET", Path: "/api/v1/apps/{app}/history", Summary: "Get an app's healthy machines by region over time, with its deploys, failed checks, spills, canary waits and alarms; 'from' replaces 'hours'",
			Query: []string{"hours", "from"}, QueryDoc: historyParameters, Response: history.AppHistory{}, Serve: h.cached(h.appHistory)},
		{Method: "GET", Path: "/api/v1/where/{app}", Summary: "With 'home', get the pool that a proxy of that region uses. Without it, list the machines of an app that can take traffic, best first; the key 'idle' counts the other machines",
			Query: []string{"service", "home", "failover", "one_host", "private_networks"}, QueryDoc: whereParameters, Serve: h.cached(h.where)},
		{Method: "GET", Path: "/api/v1/routes", Summary: "List the routes of the edges, and the claims that they refuse",
			Query: []string{"edge", "app", "host"}, Response: routeview.List{}, Serve: h.cached(h.listRoutes)},
		{Method: "GET", Path: "/api/v1/routes/match", Summary: "Get the route of a URL, or why it has none",
			Query: []string{"url", "edge"}, Response: routeview.Match{}, Serve: h.cached(h.matchRoute)},
		{Method: "GET", Path: "/api/v1/machines", Summary: "List the machines of one worker (parameters 'region' and 'worker'), or each worker's record of one machine (parameter 'id')", Query: []string{"region", "worker", "id"}, Serve: h.cached(h.machines)},
		{Method: "GET", Path: "/api/v1/machines/{id}", Summary: "List the records of one machine, one for each worker that has published it", Serve: h.cached(h.machine)},
		{Method: "POST", Path: "/api/v1/query", Summary: "Run a SELECT in all regions, or in selected regions", SQL: true, Query: []string{"region", "app", "max_rows", "merged"},
			QueryDoc: map[string]string{"merged": "true runs the statement once, over the rows of all regions. The key 'region' of each row is then empty, and 'notices' says how the regions' tables differ."},
			Stream:   `{"columns": […]}, {"region": …, "row": […]} …, {"end": {"rows", "complete", "coverage", "notices"}}`, Serve: h.query},
		{Method: "GET", Path: "/api/v1/watch", Summary: "Watch an app's machines in all regions; app=* watches all apps", Query: []string{"app"},
			Stream: `{"region": …, "machine": …}, …` + live + "; the event 'settled' marks the end of a batch of changes", Event: watched{}, Serve: h.watch},
	}
}

func (h *handler) fleet(w http.ResponseWriter, r *http.Request) {
	p, err := h.Snapshot(r.Context(), 0)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(append(p.JSON[:len(p.JSON):len(p.JSON)], '\n'))
}

// watchFleet sends the parts of each snapshot that changed, and the names of regions that
// were removed.
func (h *handler) watchFleet(w http.ResponseWriter, r *http.Request) {
	out := h.Stream(w, r)
	sent := map[[2]string]string{}
	for last := uint64(0); ; {
		p, err := h.Snapshot(r.Context(), last)
		if err != nil {
			out.Finish(err)
			return
		}
		last = p.Number
		for key := range sent {
			if key[0] != "region" || slices.ContainsFunc(p.Fleet.Regions, func(r overview.Region) bool { return r.Name == key[1] }) {
				continue
			}
			delete(sent, key)
			delete(sent, [2]string{"nodes", key[1]})
			if b, err := json.Marshal(map[string]any{"gone": map[string]string{"region": key[1]}}); err == nil {
				_ = out.Add("", "gone", b)
			}
		}
		for _, part := range p.Parts {
			key := [2]string{part.Name, part.Region}
			if sent[key] == string(part.JSON) {
				continue
			}
			sent[key] = string(part.JSON)
			if err := out.Add("", part.Name, part.JSON); err != nil {
				out.Finish(err)
				return
			}
		}
		if err := out.Flush(); err != nil {
			out.Finish(err)
			return
		}
	}
}

func (h *handler) node(ctx context.Context, r *http.Request) (any, error) {
	return h.Node(ctx, r.PathValue("region"), r.PathValue("node"))
}

// maxApps bounds a list of apps.
const maxApps = 1000

func (h *handler) apps(_ context.Context, r *http.Request) (any, error) {
	most, err := appLimit(r)
	if err != nil {
		return nil, err
	}
	return h.Apps(r.URL.Query().Get("name"), r.URL.Query().Get("after"), most, r.URL.Query().Get("lost") == "true"), nil
}

func (h *handler) machine(ctx context.Context, r *http.Request) (any, error) {
	return h.claimsOf(ctx, fleet.MachineID(r.PathValue("id")))
}

func (h *handler) claimsOf(ctx context.Context, id fleet.MachineID) (any, error) {
	if err := id.Check(); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	c, err := h.Machine(ctx, string(id))
	return claims(c, map[string]any{"id": id}, err)
}

func (h *handler) machines(ctx context.Context, r *http.Request) (any, error) {
	if id := r.URL.Query().Get("id"); id != "" { // a path cannot contain every id
		return h.claimsOf(ctx, fleet.MachineID(id))
	}
	region, worker := fleet.Region(r.URL.Query().Get("region")), fleet.Worker(r.URL.Query().Get("worker"))
	for _, err := range []error{region.Check(), worker.Check()} {
		if err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "want the parameters 'region' and 'worker', or 'id' (for an app's machines, use /api/v1/apps/APP): %v", err)
		}
	}
	c, err := h.Machines(ctx, string(region), string(worker))
	return claims(c, nil, err)
}

// claims returns the response with machines, each with its region, and the coverage.
func claims(c Claims, more map[string]any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	list := make([]json.RawMessage, len(c.Found))
	for i, one := range c.Found {
		if list[i], err = withRegion(one); err != nil {
			return nil, err
		}
	}
	out := map[string]any{"machines": list, "coverage": coverage.ByRegion(c.Coverage), "complete": c.Complete}
	maps.Copy(out, more)
	return out, nil
}

func withRegion(c Claim) (json.RawMessage, error) {
	b, err := httpapi.JSON(c.Machine)
	if err != nil {
		return nil, fmt.Errorf("machine %s: %w", c.GetId(), err)
	}
	head, err := json.Marshal(c.Region)
	return slices.Concat([]byte(`{"region":`), head, []byte(","), b[1:]), err
}

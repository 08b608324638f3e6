package web

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	"github.com/firebreak-dev/firebreak/internal/serve/httpapi"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/internal/applookup/appstate"
)

// watch streams an app's machines and each region's coverage.
func (h *handler) watch(w http.ResponseWriter, r *http.Request) {
	app := r.URL.Query().Get("app")
	if err := h.CheckApp(fleet.App(app)); err != nil && app != fleet.AllApps {
		httpapi.Fail(w, err)
		return
	}
	out := h.Stream(w, r)
	stop := out.KeepAlive()
	defer stop()
	b := eventBatch{sendEvent: func(name string, data []byte) error { return out.Send("", name, data) }}
	hello := &routerv1.WatchHello{Client: "http " + r.RemoteAddr, AllApps: app == fleet.AllApps}
	err := appstate.Follow(r.Context(), h, app, hello, func(resp *routerv1.WatchResponse) error {
		name, data, err := event(resp, app == fleet.AllApps)
		if err != nil || name == "bookmark" {
			return err
		}
		return b.send(name, data)
	})
	b.close()
	stop()
	out.Finish(err)
}

// event encodes one message of a watch, and returns the name of its event.
func event(resp *routerv1.WatchResponse, withApp bool) (name string, b []byte, err error) {
	f := resp.ProtoReflect().WhichOneof(resp.ProtoReflect().Descriptor().Oneofs().ByName("event"))
	if f == nil {
		return "bookmark", nil, nil
	}
	name = string(f.Name())
	out := map[string]any{"region": resp.GetRegion()}
	if withApp {
		out["app"] = resp.GetApp()
	}
	switch e := resp.GetEvent().(type) {
	case *routerv1.WatchResponse_Status:
		out[name] = map[string]any{"coverage": coverage.ByRegion{coverage.FromProto(e.Status.GetCoverage())}}
	case *routerv1.WatchResponse_AppSynced:
		out[name] = covered{coverage.FromProtos(e.AppSynced.GetCoverage()), e.AppSynced.GetComplete()}
	default:
		whole, err := httpapi.JSON(&routerv1.WatchResponse{Event: resp.GetEvent()})
		if err != nil {
			return "", nil, err
		}
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(whole, &fields); err != nil {
			return "", nil, err
		}
		out[name] = fields[name]
	}
	b, err = json.Marshal(out)
	return name, b, err
}

// app returns all machines of an app, with the reasons why they get traffic or not.
func (h *handler) app(ctx context.Context, r *http.Request) (any, error) {
	return h.explain(ctx, r, false)
}

// found is a region that has the app according to the directory.
type found struct {
	Region   string `json:"region"`
	Locality string `json:"locality"`
	AtLeast  int    `json:"at_least"` // machines
	Braked   bool   `json:"held"`     // it withdrew the app, but the brake holds the withdrawal
	Draining bool   `json:"draining"` // the region is being drained
}

func (h *handler) explain(ctx context.Context, r *http.Request, routable bool) (any, error) {
	app, tag := endpoint.SplitTag(r.PathValue("app"))
	l, g, err := h.Collect(ctx, fleet.App(app), !routable)
	if err != nil {
		return nil, err
	}
	regions := []found{}
	var infos []*routerv1.RegionInfo
	for _, f := range l.GetRegions() {
		low, _ := appreport.Class(f.GetClass()).Bounds()
		regions = append(regions, found{f.GetRegion(), f.GetLocality(), low, f.GetHeld(), f.GetDraining()})
		infos = append(infos, &routerv1.RegionInfo{Region: f.GetRegion(), Locality: f.GetLocality(), Draining: f.GetDraining()})
	}
	more := map[string]any{"app": app, "regions": regions, "locality": h.locality, "directory_age_ms": l.GetDirectoryAgeMs()}
	if len(g.Found) == 0 {
		more["near"] = h.NearApps(app)
	}
	service := r.URL.Query().Get("service")
	machines := g.Machines(infos)
	switch edge := r.URL.Query().Get("edge"); {
	case routable:
	case edge == "":
		if probes := h.probes(ctx, machines); probes != nil {
			more["probes"] = probes
		}
	default:
		q := poolview.Query{Edge: edge, Service: service, Tag: tag}
		q.Protocol = r.URL.Query().Get("protocol")
		q.Host = r.URL.Query().Get("host")
		q.SkipsHome = r.URL.Query().Get("skips_home") == "true"
		more["pool"], err = h.pool(ctx, q, machines, g.Parts)
		if err != nil {
			return nil, err
		}
	}
	c := Claims{Coverage: g.Parts, Complete: g.Complete}
	chosen, idle := endpoint.Choose(machines, endpoint.Place{Locality: h.locality}, service, tag)
	for _, m := range chosen {
		key := [3]string{m.Region, m.GetWorker(), m.GetId()}
		if routable {
			c.Found = append(c.Found, Claim{Region: m.Region, Machine: m.Machine})
		} else {
			c.Found = append(c.Found, g.Found[key]) // with all its addresses
		}
		delete(g.Found, key)
	}
	if routable {
		c.Complete, more["idle"] = c.Complete && (len(c.Found) > 0 || idle == 0), idle
	} else {
		c.Found = append(c.Found, slices.SortedFunc(maps.Values(g.Found), func(a, b Claim) int {
			return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.GetWorker(), b.GetWorker()), cmp.Compare(a.GetId(), b.GetId()))
		})...)
	}
	return claims(c, more, nil)
}

// query streams the rows of a SELECT.
func (h *handler) query(w http.ResponseWriter, r *http.Request) {
	req, err := h.queryOf(w, r)
	if err == nil && !h.budget.Allow() {
		err = errBusy
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	out := h.Stream(w, r)
	err = h.Query(req, httpapi.SendTo(r.Context(), func(resp *routerv1.QueryResponse) error {
		if len(resp.GetColumns()) > 0 {
			_ = out.Add("", "columns", httpapi.Columns(resp.GetColumns()))
		}
		head, err := json.Marshal(resp.GetRegion())
		if err != nil {
			return err
		}
		for _, row := range resp.GetRows() {
			b := slices.Concat([]byte(`{"region":`), head, []byte(`,"row":`))
			_ = out.Add("", "row", append(sqlvalue.AppendAPIRow(b, sqlvalue.FromRow(row)), '}'))
		}
		if end := resp.GetEnd(); end != nil {
			b, err := json.Marshal(map[string]any{"end": queryEnd{
				Rows: end.GetRows(), Satisfied: end.GetSatisfied(), Notices: end.GetNotices(),
				covered: covered{coverage.FromProtos(end.GetCoverage()), end.GetComplete()},
			}})
			if err != nil {
				return err
			}
			_ = out.Add("", "end", b)
		}
		return out.Flush()
	}))
	out.Finish(err)
}

type queryEnd struct {
	Rows      uint64   `json:"rows"`
	Satisfied bool     `json:"satisfied"`
	Notices   []string `json:"notices,omitempty"`
	covered
}

func (h *handler) queryOf(w http.ResponseWriter, r *http.Request) (*routerv1.QueryRequest, error) {
	var stmt httpapi.Statement
	raw, err := h.Body(w, r)
	if err != nil {
		return nil, err
	}
	if err := httpapi.Decode(raw, &stmt); err != nil {
		return nil, err
	}
	args, err := stmt.Values()
	if err != nil {
		return nil, err
	}
	req, q := &routerv1.QueryRequest{Sql: stmt.SQL, Args: args}, r.URL.Query()
	if req.Merged, err = httpapi.Flag(r, "merged"); err != nil {
		return nil, err
	}
	if text := q.Get("max_rows"); text != "" {
		if req.MaxRows, err = strconv.ParseUint(text, 10, 32); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "max_rows %q is not a valid number", text)
		}
	}
	switch {
	case q.Get("app") != "" && len(q["region"]) > 0:
		return nil, status.Error(codes.InvalidArgument, "want the parameter 'region' or 'app', not both")
	case q.Get("app") != "":
		req.Where = &routerv1.QueryRequest_App{App: q.Get("app")}
	case len(q["region"]) > 0:
		req.Where = &routerv1.QueryRequest_Regions{Regions: &routerv1.Regions{Regions: q["region"]}}
	}
	return req, nil
}

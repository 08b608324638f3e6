package web_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint/poolview"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
	"github.com/firebreak-dev/firebreak/router/web"
)

// routerWithEdges is a fake whose edges the test sets.
type routerWithEdges struct {
	router
	edges []overview.Edge
}

func (r *routerWithEdges) Snapshot(context.Context, uint64) (*overview.Snapshot, error) {
	return &overview.Snapshot{Fleet: &overview.Fleet{Edges: r.edges}}, nil
}

func (r *routerWithEdges) ListRegions(context.Context, *routerv1.ListRegionsRequest) (*routerv1.ListRegionsResponse, error) {
	return &routerv1.ListRegionsResponse{}, nil
}

func TestTheAnswerAboutAnAppHasTheResultsOfProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &regionv1.Machine{Id: "m1", Worker: "w1", Addresses: []string{"10.0.0.1"}, Current: true, Routable: true, Suspect: true}
		r := &routerWithEdges{router: router{watch: []*routerv1.WatchResponse{
			{Region: "ams", Event: &routerv1.WatchResponse_Machine{Machine: m}},
			{Event: &routerv1.WatchResponse_AppSynced{AppSynced: &routerv1.AppSynced{}}},
		}}}
		for name, state := range map[string]string{"e1": alarm.Alive, "gone": "unreachable"} {
			found := []*routerv1.ProbeFinding{{Region: "ams", Worker: "w1", Address: "10.0.0.1", Finding: "unreachable"}}
			report := &routerv1.EdgeReport{Name: name, Place: &routerv1.Place{Home: "ams"}, ProbeFindings: found}
			r.edges = append(r.edges, overview.Edge{Name: name, State: state, Report: report, ClosedPaths: []poolview.ClosedPath{{Region: "ams"}}})
		}
		api, _ := web.New(web.Config{Router: r})
		for path, wants := range map[string][]string{
			"/api/v1/apps/web":         {`"finding":"unreachable","edges":["e1"]`},
			"/api/v1/apps/web?edge=e1": {`"healthy":0`, "the edge cannot reach its host", "edge e1 in ams cannot reach"},
		} {
			rec := httptest.NewRecorder()
			api.ServeHTTP(rec, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost"+path, nil))
			for _, want := range wants {
				if !strings.Contains(rec.Body.String(), want) {
					t.Errorf("%s lacks %s: %s", path, want, rec.Body)
				}
			}
		}
	})
}

func TestAPoolWarnsIfTheRouterHasNoCurrentListOfTheHome(t *testing.T) {
	for _, tc := range []struct {
		part coverage.Part
		want bool
	}{
		{coverage.Part{Region: "ams", State: coverage.Stale}, true},
		{coverage.Part{Region: "ams", State: coverage.Live}, false},
		{coverage.Part{Region: "fra", State: coverage.Stale}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			synced := &routerv1.AppSynced{Coverage: []*clusterv1.Coverage{tc.part.Proto()}}
			api, _ := web.New(web.Config{Router: &routerWithEdges{
				router: router{watch: []*routerv1.WatchResponse{{Event: &routerv1.WatchResponse_AppSynced{AppSynced: synced}}}},
				edges:  []overview.Edge{{Name: "e1", Report: &routerv1.EdgeReport{Place: &routerv1.Place{Home: "ams"}}}},
			}})
			rec := httptest.NewRecorder()
			api.ServeHTTP(rec, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost/api/v1/apps/web?edge=e1", nil))
			if strings.Contains(rec.Body.String(), "list of ams may be outdated") != tc.want {
				t.Errorf("%s is %v, and the answer is %s", tc.part.Region, tc.part.State, rec.Body)
			}
		})
	}
}

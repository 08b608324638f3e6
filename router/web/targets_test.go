package web_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/web"
)

// oneRegion is a router with the region ams, which has no machines. Other methods panic.
type oneRegion struct {
	web.Router
	state    coverage.State
	gateways []string
}

func (r *oneRegion) Query(_ *routerv1.QueryRequest, s grpc.ServerStreamingServer[routerv1.QueryResponse]) error {
	return s.Send(&routerv1.QueryResponse{End: &routerv1.QueryEnd{Coverage: coverage.Protos([]coverage.Part{{Region: "ams", State: r.state}})}})
}

func (r *oneRegion) ListRegions(context.Context, *routerv1.ListRegionsRequest) (*routerv1.ListRegionsResponse, error) {
	return &routerv1.ListRegionsResponse{Regions: []*routerv1.RegionInfo{{Region: "ams", Gateways: r.gateways}}}, nil
}

func TestMachineTargetsFailWhileThoseOfARegionAreUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &oneRegion{}
		api, _ := web.New(web.Config{Router: r})
		some := []string{"192.0.2.1:7401"}
		for _, step := range []struct {
			name     string
			state    coverage.State
			gateways []string
			code     int
		}{
			{"it has never had a node", coverage.Unreachable, nil, http.StatusOK},
			{"it has a gateway, and has never answered", coverage.Unreachable, some, http.StatusServiceUnavailable},
			{"the same, asked again", coverage.Timeout, some, http.StatusServiceUnavailable},
			{"it answers", coverage.Live, some, http.StatusOK},
			{"it has answered before", coverage.Unreachable, some, http.StatusOK},
		} {
			time.Sleep(time.Minute) // so that no answer is shared
			r.state, r.gateways = step.state, step.gateways
			rec := httptest.NewRecorder()
			api.ServeHTTP(rec, httptest.NewRequestWithContext(t.Context(), "GET", "http://localhost/api/v1/targets/machines", nil))
			if rec.Code != step.code || rec.Code != http.StatusOK && !strings.Contains(rec.Body.String(), "region ams") {
				t.Errorf("%s: %d %s", step.name, rec.Code, rec.Body)
			}
		}
	})
}

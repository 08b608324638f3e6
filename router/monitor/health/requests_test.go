package health_test

import (
	"strings"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func counting(name, home string, failed, sent uint32, app string) *routerv1.EdgeReport {
	return &routerv1.EdgeReport{
		Name: name, Place: &routerv1.Place{Home: home},
		Requests: &routerv1.Requests{Sent: sent, Failed: failed, WindowMs: 5000, WorstApp: app},
	}
}

func TestAHomeWarnsOnlyIfManyOfItsRequestsFail(t *testing.T) {
	type edges = []*routerv1.EdgeReport
	for name, c := range map[string]struct {
		edges edges
		want  string
	}{
		"a fifth":         {edges{counting("e1", "iad", 10, 50, "shop")}, "Requests fail: shop in iad"},
		"a smaller share": {edges{counting("e1", "iad", 10, 51, "shop")}, ""},
		"a quiet night":   {edges{counting("e1", "iad", 9, 9, "shop")}, ""},
		"two edges":       {edges{counting("e1", "iad", 4, 4, "api"), counting("e2", "iad", 6, 6, "shop")}, "Requests fail: shop in iad"},
		"no home":         {edges{counting("e1", "", 900, 900, "shop")}, ""},
		"an unknown home": {edges{counting("e1", "mars", 900, 900, "shop")}, ""},
		"an invalid name": {edges{counting("e1", "iad", 10, 10, "--all; x")}, "Requests fail: iad"},
		"a huge count":    {edges{counting("e1", "iad", 10, 1<<32-1, "shop"), counting("e2", "iad", 1, 2, "shop")}, ""},
		"no counts":       {edges{{Name: "e1", Place: &routerv1.Place{Home: "iad"}}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRouter(t, "r1")
			r.inIAD(func(*regionv1.StatusResponse) {})
			r.edges = c.edges
			r.warns(0, c.want)
		})
	}
}

func TestFailedRequestsLeadTheWarningsAndEndWithTheirEdge(t *testing.T) {
	r := newRouter(t, "r1")
	r.inIAD(shortOfShop)
	requests := func() *overview.Requests { return overview.Summarize(r.round(), "").Regions[0].Requests }
	if got := requests(); got != nil {
		t.Errorf("nobody counts, but iad has %+v", got)
	}
	r.edges = []*routerv1.EdgeReport{counting("e1", "iad", 30, 40, "pay"), counting("e2", "iad", 0, 60, "")}
	r.warns(0, "Requests fail: pay in iad; Short of healthy machines: shop in iad")
	if got, want := requests(), (overview.Requests{Sent: 100, Failed: 30, WindowMS: 5000}); got == nil || *got != want {
		t.Errorf("iad has %+v, want %+v", got, want)
	}
	r.now = r.now.Add(3 * time.Second)
	warning := r.round().Warnings[0]
	if !strings.HasPrefix(warning.Text, "At the edges of iad, 30 of 100 requests failed in the last 5s.") || warning.AgeMS < 3000 {
		t.Errorf("the warning is %+v", warning)
	}
	r.edges = r.edges[1:]
	r.warns(time.Second, "Short of healthy machines: shop in iad")
}

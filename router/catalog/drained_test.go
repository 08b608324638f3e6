package catalog_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/route"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/decision"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/routertest"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// Each step is a new process with the same directory, and a router that knows only the step's orders.
func TestOnlyALaterOrderEndsTheDrainOfAnEdge(t *testing.T) {
	t.Parallel()
	order := func(edge string, drained bool, second int64) []route.Decision {
		d := decision.Drain(edge, drained)
		d.At = time.Unix(second, 0)
		return []route.Decision{d}
	}
	dir := t.TempDir()
	before := false
	for _, step := range []struct {
		name   string
		orders []route.Decision
		want   bool
	}{
		{"the drain of another edge", order("e2", true, 1), false},
		{"its own drain", order("e1", true, 3), true},
		{"no order", nil, true},
		{"an earlier undrain", order("e1", false, 2), true},
		{"a later undrain", order("e1", false, 4), false},
	} {
		r := routertest.StartScripted(t)
		c, stop := r.Catalog(catalog.Config{Client: "e1", Routes: true, Dir: dir})
		if c.Drained() != before {
			t.Errorf("before %s, a restart has changed the drain", step.name)
		}
		stream := r.Accept()
		stream.Send(
			&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteDecisions{RouteDecisions: decision.Encode(step.orders)}},
			&routerv1.WatchResponse{Event: &routerv1.WatchResponse_RouteQuery{RouteQuery: &routerv1.RouteQuery{}}},
		)
		if got := stream.Next(); got.GetRouteTable() == nil {
			t.Fatalf("the answer is %v", got)
		}
		if c.Drained() != step.want {
			t.Errorf("after %s, Drained is %v", step.name, !step.want)
		}
		before = step.want
		stop()
	}
}

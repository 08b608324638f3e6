package health_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

func TestAProxyThatHangsAtAnotherRouterIsNotReady(t *testing.T) {
	r1, r2 := newRouter(t, "r1"), newRouter(t, "r2")
	r1.peer = r2
	r1.start(health.Target{Role: alarm.RoleRouter, Address: "r2:1"})
	r2.edges = []*routerv1.EdgeReport{{Name: "p1", CheckBrokenMs: 15_000}}
	r1.finds("proxy-hangs p1")
	if got := overview.Summarize(r1.round(), "").Edges[0]; got.Ready || got.Reason != "Proxy hangs" {
		t.Errorf("got %+v", got)
	}
	r2.edges = []*routerv1.EdgeReport{{Name: "p1"}}
	r1.finds("")
}

func TestARouterRemembersTheHomeOfASilentEdge(t *testing.T) {
	r := newRouter(t, "r1")
	r.Departed("r1", &routerv1.EdgeReport{Name: "e1", Permanent: true, Place: &routerv1.Place{Home: "iad"}}, false)
	r.restart()
	if got := r.round().Troubles; len(got) != 1 || got[0].Args["home"] != "iad" {
		t.Errorf("got %+v", got)
	}
}

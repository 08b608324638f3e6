package edgeadmin

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestOnlyAReadyEdgeConfirmsAnOrder(t *testing.T) {
	fleet := &routerv1.FleetResponse{
		Processes: []*routerv1.Process{
			{Role: alarm.RoleEdge, Name: "drained", State: alarm.Alive},
			{Role: alarm.RoleEdge, Name: "serving", State: alarm.Alive},
			{Role: alarm.RoleEdge, Name: "starting", State: alarm.Alive, EdgeReport: &routerv1.EdgeReport{NotReady: true}},
			{Role: alarm.RoleEdge, Name: "down", State: alarm.Dead},
			{Role: alarm.RoleRouter, Name: "router", State: alarm.Alive},
		},
		Warnings: []*routerv1.Trouble{
			{Cause: string(alarm.EdgeDrained), Args: alarm.Args{"edge": "drained"}},
			{Cause: string(alarm.EditUndone), Args: alarm.Args{"edge": "serving"}},
		},
	}
	if diff := cmp.Diff(map[bool][]string{true: {"drained"}, false: {"serving"}}, runningEdges(fleet)); diff != "" {
		t.Error(diff)
	}
}

package statussurvey

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

func TestAnExpiredNodeIsInNoTableOfStatus(t *testing.T) {
	status := &regionpb.StatusResponse{
		Draining: []string{"a"}, Members: []*regionpb.Member{{Node: "a", State: alarm.Expired, Version: "old"}},
	}
	s := OfView(&health.View{Processes: []health.Process{
		{Process: alarm.Process{Role: alarm.RoleRegion, Region: "iad", Name: "a", Peers: alarm.Expired}},
		{Process: alarm.Process{Role: alarm.RoleRegion, Region: "iad", Name: "b", Answers: true}, Asked: true, Status: status},
	}})
	if len(s.Programs()) != 1 || len(s.Processes[0].Draining) > 0 || s.Err() != nil {
		t.Errorf("got %+v and %v", s, s.Err())
	}
}

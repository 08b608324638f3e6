package join

import (
	"errors"
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/internal/serve/config"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// A router learns of a host from its certificate, so it can try the port before the process listens.
func TestOneRouterThatWasRefusedIsAskedAgainBeforeAWarning(t *testing.T) {
	file := &config.Region{Region: "iad"}
	file.Node = "iad-2"
	w := WaitConfig{Role: config.RoleRegion, File: file}
	answer := func(reach alarm.Reach) *routerv1.FleetResponse {
		return &routerv1.FleetResponse{Processes: []*routerv1.Process{
			{Role: alarm.RoleGlobal, Reach: string(alarm.Answered)},
			{Role: alarm.RoleRegion, Region: "iad", Name: "iad-2", Reach: string(reach)},
		}}
	}
	judge := func(first alarm.Reach) ([]string, error) {
		fleets := []*routerv1.FleetResponse{answer(first), answer(alarm.Answered)}
		return w.judgeReach(t.Context(), []string{"r1:7601", "r2:7601"}, fleets, make([]error, 2))
	}

	_, err := judge(alarm.Closed)
	if d, ok := errors.AsType[doubt](err); !ok || !strings.Contains(d.Error(), "blocked from the router at r1:7601") {
		t.Errorf("a refused router: got %v, want a doubt that names it", err)
	}
	if warnings, err := judge(alarm.NoAnswer); len(warnings) != 1 || err != nil {
		t.Errorf("a router without an answer: got %q and %v, want one warning", warnings, err)
	}
	if warnings, err := judge(alarm.Answered); len(warnings) != 0 || err != nil {
		t.Errorf("both routers reach it: got %q and %v", warnings, err)
	}
}

// init starts a global node and the first router together, and checks the global node first.
func TestARouterThatStartsIsAskedAgainBeforeAWarning(t *testing.T) {
	for name, answer := range map[string]error{"does not listen yet": errors.New("refused"), "knows no process yet": nil} {
		judge := func(starts bool) ([]string, error) {
			w := WaitConfig{Role: config.RoleGlobal, File: &config.Global{}, RouterStarts: starts}
			return w.judgeReach(t.Context(), []string{"r1:7601"}, make([]*routerv1.FleetResponse, 1), []error{answer})
		}
		if warnings, err := judge(true); len(warnings) != 0 || !errors.As(err, new(doubt)) {
			t.Errorf("a new router that %s: got %q and %v, want a doubt", name, warnings, err)
		}
		if warnings, err := judge(false); len(warnings) != 1 || err != nil {
			t.Errorf("another router that %s: got %q and %v, want a warning at once", name, warnings, err)
		}
	}
}

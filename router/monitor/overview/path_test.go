package overview

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// pathsOf returns how many closed paths the answer about a fleet has for each edge. Each edge reports
// two regions of the fleet, and one other.
func pathsOf(answers ...bool) (counts []int) {
	report := &routerv1.EdgeReport{ClosedPaths: []*routerv1.ClosedPath{{Region: "ams"}, {Region: "fra"}, {Region: "removed"}}}
	v := &health.View{Regions: []health.Region{{Region: alarm.Region{Name: "ams"}}, {Region: alarm.Region{Name: "fra"}}}}
	for _, a := range answers {
		v.Processes = append(v.Processes, health.Process{Process: alarm.Process{Role: alarm.RoleEdge, Answers: a}, Status: report})
	}
	fleet := Summarize(v, "")
	for _, p := range fleet.Proto(&routerv1.FleetRequest{Edges: true}).GetProcesses() {
		counts = append(counts, len(p.GetEdgeReport().GetClosedPaths()))
	}
	return counts
}

func TestOnlyConnectedEdgesHaveClosedPathsAndOnlyToRegionsOfTheFleet(t *testing.T) {
	if got := pathsOf(true, false); got[0] != 2 || got[1] != 0 {
		t.Errorf("the edges have %v closed paths", got)
	}
}

func TestEachOfManyEdgesKeepsOneClosedPath(t *testing.T) {
	answers := make([]bool, maxClosedPaths+1)
	for i := range answers {
		answers[i] = true
	}
	if got := pathsOf(answers...); got[0] != 1 || got[maxClosedPaths] != 1 {
		t.Errorf("the first edge has %d closed paths, and the last %d", got[0], got[maxClosedPaths])
	}
}

func TestAClosedPathIsOneWarningAndTheHeadline(t *testing.T) {
	report := &routerv1.EdgeReport{ClosedPaths: []*routerv1.ClosedPath{{Region: "fra", App: "shop", Worker: "b1", Address: "10.0.1.5:32769"}}}
	v := &health.View{Regions: []health.Region{{Region: alarm.Region{Name: "fra"}}}}
	for _, name := range []string{"a1", "a2", "a3"} {
		edge := alarm.Process{Role: alarm.RoleEdge, Name: name, Home: "iad", Answers: name != "a3"}
		v.Processes = append(v.Processes, health.Process{Process: edge, Status: report})
	}
	f := Summarize(v, "")
	if want := "Path closed: edges a1, a2 cannot reach region fra."; f.Headline != want || len(f.Alarms) > 0 {
		t.Fatalf("the headline is %q, want %q; the alarms are %v", f.Headline, want, f.Alarms)
	}
	if got := f.Warnings[0].What; !strings.HasPrefix(got, "The edges a1, a2 in iad cannot reach b1 in fra at 10.0.1.5:32769") || !strings.Contains(got, "firewall") {
		t.Errorf("the warning says %q", got)
	}
}

package grpcservice

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestReportsBeyondTheLimitOnlyNameTheirEdge(t *testing.T) {
	half := []string{strings.Repeat("x", maxReportsBytes/2)}
	got := shortened([]*routerv1.EdgeReport{{Name: "e1", Alarms: half}, {Name: "e2", Alarms: half, NotReady: true}})
	if len(got) != 2 || len(got[0].GetAlarms()) != 1 {
		t.Fatalf("%d reports, want 2, and the first one whole", len(got))
	}
	if want := (&routerv1.EdgeReport{Name: "e2", NotReady: true}); !proto.Equal(got[1], want) {
		t.Errorf("the second report has %d bytes, want only %v", proto.Size(got[1]), want)
	}
}

func TestFindingsDisplaceNothingOfAnotherEdge(t *testing.T) {
	finding := &routerv1.ProbeFinding{Machine: strings.Repeat("x", 1000)}
	large := &routerv1.EdgeReport{Name: "e1", ProbeFindings: slices.Repeat([]*routerv1.ProbeFinding{finding}, 600), ProbeFindingCount: 600}
	small := &routerv1.EdgeReport{
		Name: "e2", Alarms: []string{"its alarm"}, ProbeFindings: []*routerv1.ProbeFinding{finding}, ClosedPaths: []*routerv1.ClosedPath{{Region: "fra"}},
	}
	got := shortened([]*routerv1.EdgeReport{large, small})
	if size := proto.Size(got[0]); size > maxProbeBytes || len(got[0].GetProbeFindings()) == 0 || got[0].GetProbeFindingCount() != 600 {
		t.Errorf("the large report has %d bytes, and counts %d findings", size, got[0].GetProbeFindingCount())
	}
	if !proto.Equal(got[1], small) || len(large.GetProbeFindings()) != 600 {
		t.Error("the small report is cut, or the argument has changed")
	}
}

func TestSettingsDisplaceNothingOfAnotherEdge(t *testing.T) {
	files := slices.Repeat([]string{strings.Repeat("x", 50)}, 500)
	large := &routerv1.EdgeReport{Facts: &clusterv1.Facts{RouteSettings: &clusterv1.RouteSettings{Files: files}}}
	small := &routerv1.EdgeReport{Alarms: []string{"its alarm"}, Facts: &clusterv1.Facts{RouteSettings: &clusterv1.RouteSettings{Files: files[:1]}}}
	got := shortened(append(slices.Repeat([]*routerv1.EdgeReport{large}, 50), small))
	if len(got[0].GetFacts().GetRouteSettings().GetFiles()) == len(files) || !proto.Equal(got[50], small) || len(large.Facts.RouteSettings.Files) != len(files) {
		t.Error("the large reports are whole, the small one is cut, or the argument has changed")
	}
}

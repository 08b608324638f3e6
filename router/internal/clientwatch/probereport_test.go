package clientwatch

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestTheResultsOfProbesAreBounded(t *testing.T) {
	long := "\x1b" + strings.Repeat("x", 1000)
	finding := &routerv1.ProbeFinding{Region: long, Worker: long, Machine: long, Address: "10.0.0.1", Finding: "refused"}
	report := &routerv1.EdgeReport{ProbeFindings: slices.Repeat([]*routerv1.ProbeFinding{finding}, 300)}
	for i := range 300 {
		report.ClosedPaths = append(report.ClosedPaths, &routerv1.ClosedPath{Region: fmt.Sprint(i, long), App: long, Worker: long, Address: "10.0.0.1:80"})
	}
	got := boundedReport(t.Context(), report)
	if len(got.GetProbeFindings()) != maxProbeFindings || got.GetProbeFindingCount() != 300 || len(got.GetClosedPaths()) != maxClosedPaths {
		t.Errorf("%d of %d findings, and %d paths", len(got.GetProbeFindings()), got.GetProbeFindingCount(), len(got.GetClosedPaths()))
	}
	if data, _ := proto.Marshal(got); len(data) > 110<<10 || strings.Contains(string(data), "\x1bx") {
		t.Errorf("the report has %d bytes, or a control character", len(data))
	}
}

func TestInvalidResultsOfProbesAreLeftOut(t *testing.T) {
	finding := &routerv1.ProbeFinding{Region: "iad", Worker: "w1", Machine: "m1", Address: "10.0.0.1", Finding: "dead"}
	path := &routerv1.ClosedPath{Region: "fra", App: "shop", Worker: "b1", Address: "[fd00::1]:80", Refused: true}
	got := boundedReport(t.Context(), &routerv1.EdgeReport{
		ProbeFindings: []*routerv1.ProbeFinding{
			{Address: "10.0.0.1", Finding: "restored"}, {Address: "host", Finding: "refused"}, {Address: "fe80::1%text", Finding: "refused"}, finding,
		},
		ProbeFindingCount: 9,
		ClosedPaths:       []*routerv1.ClosedPath{{Region: "ams", Address: "10.0.0.1"}, {Region: "lax", Address: "[fe80::1%text]:80"}, path, path},
	})
	want := &routerv1.EdgeReport{ProbeFindings: []*routerv1.ProbeFinding{finding}, ProbeFindingCount: 9, ClosedPaths: []*routerv1.ClosedPath{path}}
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

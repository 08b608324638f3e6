package grpcservice

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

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

package clientwatch

import (
	"strings"
	"testing"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestAClientsRequestCountsAreBounded(t *testing.T) {
	bounded := func(r *routerv1.Requests) *routerv1.Requests {
		return boundedReport(t.Context(), &routerv1.EdgeReport{Requests: r}).GetRequests()
	}
	got := bounded(&routerv1.Requests{Sent: 3, Failed: 9, WindowMs: 5000, WorstApp: strings.Repeat("x", 1000)})
	if got.GetSent() != 3 || got.GetFailed() != 3 || len(got.GetWorstApp()) > 2*maxWordBytes {
		t.Errorf("got %v, want 3 failures of 3, and a short name", got)
	}
	if got := bounded(&routerv1.Requests{Sent: 3}); got != nil {
		t.Errorf("counts without a window became %v", got)
	}
}

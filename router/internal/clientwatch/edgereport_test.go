package clientwatch

import (
	"testing"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
)

func TestOnlyTheHubSaysThatACheckIsBroken(t *testing.T) {
	var reports edgeReports
	for _, name := range []string{"a", "b"} {
		r := boundedReport(t.Context(), &routerv1.EdgeReport{CheckBrokenMs: 1, CheckFailure: "its own word"})
		r.Name = name
		reports.set(&clientWatch{}, r)
	}
	got := reports.list([]hub.Proxy{{Name: "b", State: &routerv1.CheckState{Failure: "timeout"}}}, time.Minute)
	if first := got[0]; first.GetName() != "b" || first.GetCheckBrokenMs() != 60_000 || first.GetCheckFailure() != "timeout" {
		t.Errorf("the first report is %v", first)
	}
	for _, r := range reports.list(nil, time.Minute) {
		if r.GetCheckBrokenMs() != 0 || r.GetCheckFailure() != "" {
			t.Errorf("after the recovery: %v", r)
		}
	}
}

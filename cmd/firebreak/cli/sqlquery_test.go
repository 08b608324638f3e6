package cli_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

func TestASatisfiedPolicyIsEnough(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	for _, c := range []struct {
		policy    string
		satisfied bool
		want      int
	}{{"--policy any", true, 0}, {"--policy quorum --quorum 2", false, 4}, {"--policy all", true, 4}} {
		addr := f.ServeRouter(&fakeRouter{query: []*routerpb.QueryResponse{
			{Columns: []string{"n"}}, {End: &routerpb.QueryEnd{Satisfied: c.satisfied, Coverage: []*clusterpb.Coverage{live, timedOut}}}}})
		got := run(t, "", words("query SELECT -o json --router "+addr+" "+c.policy, me...)...)
		if got.code != c.want || strings.Contains(got.out, `"satisfied"`) == (c.policy == "--policy all") {
			t.Errorf("%s: %v", c.policy, got)
		}
	}
}

func TestAnUnknownRegionIsAUsageError(t *testing.T) {
	f := newFleet(t)
	addr := f.ServeRouter(&fakeRouter{known: []*routerpb.RegionInfo{{Region: "iad"}, {Region: "ams"}}})
	got := run(t, "", words("query SELECT --region fra --router "+addr, f.as(identity.Client)...)...)
	if got.code != 2 || !strings.Contains(got.err, "iad, ams") {
		t.Error(got)
	}
}

func TestCountsOfSeveralRegionsHintAtReduce(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	addr := f.ServeRouter(&fakeRouter{query: []*routerpb.QueryResponse{
		{Columns: []string{"n"}}, {End: &routerpb.QueryEnd{Complete: true, Coverage: []*clusterpb.Coverage{live, pruned}}}}})
	for sql, hint := range map[string]bool{"SELECT app, COUNT(*) FROM fleet_current GROUP BY app": true, "SELECT account FROM t": false} {
		got := run(t, "", append([]string{"query", sql, "--router", addr}, me...)...)
		if strings.Contains(got.err, "--reduce") != hint {
			t.Errorf("%s: %v", sql, got)
		}
	}
}

package cli_test

import (
	"strings"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/sql/sqlvalue"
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

func TestCountsOfSeveralRegionsHintAtMerged(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	addr := f.ServeRouter(&fakeRouter{query: []*routerpb.QueryResponse{
		{Columns: []string{"n"}}, {End: &routerpb.QueryEnd{Complete: true, Coverage: []*clusterpb.Coverage{live, pruned}}}}})
	for sql, hint := range map[string]bool{"SELECT app, COUNT(*) FROM fleet_current GROUP BY app": true, "SELECT account FROM t": false} {
		got := run(t, "", append([]string{"query", sql, "--router", addr}, me...)...)
		if strings.Contains(got.err, "--merged") != hint {
			t.Errorf("%s: %v", sql, got)
		}
	}
}

// answering returns a router that answers every query with the number 7.
func answering(first *routerpb.QueryResponse, end *routerpb.QueryEnd) *fakeRouter {
	first.Columns = []string{"n"}
	first.Rows = []*clusterpb.Row{sqlvalue.ToRow(sqlvalue.Row{record.Int(7)})}
	return &fakeRouter{query: []*routerpb.QueryResponse{first, {End: end}}}
}

func TestMergedAnswersAreMergedOrAnError(t *testing.T) {
	f := newFleet(t)
	me := f.as(identity.Client)
	unmerged := f.ServeRouter(answering(&routerpb.QueryResponse{Region: "iad"}, &routerpb.QueryEnd{Complete: true, Coverage: []*clusterpb.Coverage{live}}))
	whole := f.ServeRouter(answering(&routerpb.QueryResponse{Merged: true}, &routerpb.QueryEnd{Complete: true, Notices: []string{"ams lacks a table"}}))
	partial := f.ServeRouter(answering(&routerpb.QueryResponse{Merged: true}, &routerpb.QueryEnd{Coverage: []*clusterpb.Coverage{live, timedOut}}))
	for _, c := range []struct {
		line     string
		code     int
		out, err string
	}{
		{"query SELECT --json --router " + unmerged, 0, `"rows":[[7]],"regions":["iad"]`, ""},
		{"query SELECT --json --merged --router " + whole, 0, `"rows":[[7]],"coverage"`, "ams lacks a table"},
		{"sql SELECT --merged --router " + whole, 0, "7", "ams lacks a table"},
		{"query SELECT --merged --router " + partial, exit.Partial, "7", timedOut.Region},
		{"sql SELECT --merged --router " + partial, exit.Partial, "", timedOut.Region},
		{"sql .tables --merged --router " + partial, 0, "7", timedOut.Region},
		{"sql DELETE --merged --router " + whole, exit.Failed, "", "only SELECT"},
		{"sql SELECT --router " + whole, exit.Usage, "", "--merged"},
		{"sql SELECT --merged --node " + whole, exit.Usage, "", "merged"},
		{"query SELECT --merged --node " + whole, exit.Usage, "", "need a router"},
		{"query SELECT --merged --reduce SELECT --router " + whole, exit.Usage, "", "reduce"},
	} {
		got := run(t, "", words(c.line, me...)...)
		out := strings.Join(strings.Fields(got.out), "")
		if got.code != c.code || !strings.Contains(out, c.out) || c.out == "" && out != "" || !strings.Contains(got.err, c.err) {
			t.Errorf("%s: %v", c.line, got)
		}
	}
}

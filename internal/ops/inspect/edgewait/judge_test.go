package edgewait_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// countingNode has an edge at which the new machines get 10 requests between two questions, and the old ones 90.
type countingNode struct {
	node
	failing uint64 // of the 10
	asked   uint64
	lostAt  uint64 // the question that the node does not answer
	others  answers
}

func (n *countingNode) AskEdges(_ context.Context, req *regionpb.AskEdgesRequest, _ ...grpc.CallOption) (*regionpb.AskEdgesResponse, error) {
	if q := req.GetQuestion(); !q.GetCounts() || fmt.Sprint(q.GetIds()) != "[up.w1.iad]" {
		return nil, fmt.Errorf("wrong question: %v", q)
	}
	if n.asked++; n.asked == n.lostAt {
		return nil, status.Error(codes.Unavailable, "restarting")
	}
	counts := &regionpb.EdgeCounts{Series: 1, Weight: 0.1, Requests: 10 * n.asked, Errors: n.failing * n.asked, PeerRequests: 90 * n.asked}
	return &regionpb.AskEdgesResponse{Answers: append(answers{{Edge: "e1", Counts: counts}}, n.others...)}, nil
}

func TestAVerdictNamesItsCountsAndTheEdgesWithoutAny(t *testing.T) {
	others := answers{{Edge: "e2", Reason: "it has an access log"}, {Edge: "e3"}, {Edge: "e4", Unconcerned: true}}
	for name, c := range map[string]struct {
		node regionpb.RegionServiceClient
		want string
	}{
		"good":              {&countingNode{}, "the release is no worse: 0 of 50 requests failed at the new machines, and 0 of 450 at the old ones []"},
		"bad":               {&countingNode{failing: 10}, "the release is worse: 20 of 20 requests failed at the new machines, and 0 of 180 at the old ones []"},
		"the node restarts": {&countingNode{failing: 10, lostAt: 2}, "the release is worse: 30 of 30 requests"},
		"others":            {&countingNode{others: others}, "[{ e2  it has an access log} { e3  it sends no counts: upgrade it, and the nodes of its region}]"},
		"no edge":           {&node{}, "could not be judged: no edge has counted a request [{   no edge of this region answers for the app web}]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v, err := edgewait.AwaitVerdict(t.Context(), c.node, []string{"up"}, nil)
				if got := fmt.Sprint(v, " ", v.Uncounted); err != nil || !strings.Contains(got, c.want) {
					t.Errorf("got %s (%v)\nwant %s", got, err, c.want)
				}
			})
		})
	}
}

func TestAMistypedMachineGetsNoVerdict(t *testing.T) {
	if _, err := edgewait.AwaitVerdict(t.Context(), &countingNode{}, []string{"up", "upp"}, nil); exit.Code(err) != exit.NotFound {
		t.Errorf("got %v", err)
	}
}

func TestAJudgeBeginsBeforeAllMachinesArePublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := edgewait.NewJudge(&countingNode{failing: 10}, []string{"later", "up"}, nil).Run(t.Context()); err != edgewait.ErrWorse {
			t.Errorf("got %v", err)
		}
	})
}

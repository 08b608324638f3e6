package edgewait_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

type answers = []*regionpb.EdgeAnswer

// node is w1 in iad. It has the machines "up" and "down".
type node struct {
	regionpb.RegionServiceClient
	listed  []*regionpb.ListedEdge
	listErr error
	delay   time.Duration // of the router's answer
	recent  bool          // the node remembers such an answer
	rounds  []answers     // the last one repeats
	silent  []string
}

func (*node) Status(context.Context, *regionpb.StatusRequest, ...grpc.CallOption) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Node: "w1", Region: "iad"}, nil
}

func (*node) GetMachine(_ context.Context, req *regionpb.GetMachineRequest, _ ...grpc.CallOption) (*regionpb.GetMachineResponse, error) {
	m := &regionpb.Machine{Id: req.GetId(), App: "web", Worker: "w1", Routable: req.GetId() == "up.w1.iad", WhyNot: []string{"its state is starting"}}
	if !m.Routable && m.Id != "down.w1.iad" {
		return &regionpb.GetMachineResponse{}, nil
	}
	return &regionpb.GetMachineResponse{Claims: []*regionpb.Machine{m}}, nil
}

func (n *node) ListEdges(ctx context.Context, req *regionpb.ListEdgesRequest, _ ...grpc.CallOption) (*regionpb.ListEdgesResponse, error) {
	if req.GetRecent() && !n.recent {
		return nil, status.Error(codes.NotFound, "")
	}
	if !req.GetRecent() && backoff.Wait(ctx, n.delay) != nil {
		return nil, ctx.Err()
	}
	if n.listErr != nil {
		return nil, n.listErr
	}
	return &regionpb.ListEdgesResponse{Edges: n.listed}, nil
}

func (n *node) AskEdges(context.Context, *regionpb.AskEdgesRequest, ...grpc.CallOption) (*regionpb.AskEdgesResponse, error) {
	reply := &regionpb.AskEdgesResponse{SilentNodes: n.silent}
	if len(n.rounds) > 0 {
		reply.Answers = n.rounds[0]
		n.rounds = n.rounds[min(1, len(n.rounds)-1):]
	}
	return reply, nil
}

func TestAWaitSucceedsOnlyIfEveryExpectedEdgeConfirms(t *testing.T) {
	done := &regionpb.EdgeAnswer{Edge: "e1", Done: true}
	late := &regionpb.EdgeAnswer{Edge: "e2", Reason: "not yet"}
	aloof := &regionpb.EdgeAnswer{Edge: "e2", Unconcerned: true}
	noRouter := status.Error(codes.Unavailable, "")
	e2 := func(state, version string) []*regionpb.ListedEdge {
		return []*regionpb.ListedEdge{{Name: "e2", State: state, Version: version}}
	}
	for name, c := range map[string]struct {
		node    node
		goal    edgewait.Goal
		machine string
		ignored []string
		want    string
	}{
		"one is late":          {node: node{rounds: []answers{{done, late}, {done, {Edge: "e2", Done: true}}}}, want: "true [e1 e2]"},
		"one never confirms":   {node: node{rounds: []answers{{done, late}}}, want: "false [e1] [{ e2  not yet}]"},
		"a namesake is late":   {node: node{rounds: []answers{{done, {Edge: "e1"}}}}, want: "false [] [{ e1"},
		"no edge":              {want: "false [] [{   no edge of this region"},
		"no edge, gone":        {goal: edgewait.Gone, want: "false [] [{   no edge of this region"},
		"no edge, ready":       {goal: edgewait.Ready, want: "true []"},
		"none follows the app": {node: node{rounds: []answers{{aloof}}}, want: "false [] [{   no edge of this region"},
		"one does not follow":  {node: node{rounds: []answers{{done, aloof}}, listed: e2("alive", "")}, want: "true [e1]"},
		"one is down":          {node: node{rounds: []answers{{done}}, listed: e2("unreachable", "")}, want: "false [e1] [{ e2  it is down"},
		"a slow router":        {node: node{rounds: []answers{{done}}, listed: e2("unreachable", ""), delay: 900 * time.Millisecond}, want: "false [e1] [{ e2  it is down"},
		"a recent list":        {node: node{rounds: []answers{{done}}, listed: e2("unreachable", ""), delay: time.Hour, recent: true}, want: "false [e1] [{ e2  it is down"},
		"one is not asked":     {node: node{rounds: []answers{{done}}, listed: e2("alive", "")}, want: "false [e1] [{ e2  it is connected to no node"},
		"one is ignored":       {node: node{rounds: []answers{{done}}, listed: e2("unreachable", "")}, ignored: []string{"e2"}, want: "true [e1]"},
		"all are ignored":      {node: node{listed: e2("unreachable", "")}, ignored: []string{"e2"}, want: "false"},
		"a silent node":        {node: node{rounds: []answers{{done}}, silent: []string{"w2"}}, want: "true [e1]"},
		"no router":            {node: node{rounds: []answers{{done}}, listErr: noRouter}, want: "true [e1] [] true"},
		"no router, a node":    {node: node{rounds: []answers{{done}}, listErr: noRouter, silent: []string{"w2"}}, want: "false [e1] [{  w2"},
		"no router, one left":  {node: node{rounds: []answers{{done, late}, {done}}, listErr: noRouter}, want: "false [e1] [{ e2  its connection"},
		"not healthy":          {node: node{rounds: []answers{{done}}}, machine: "down", want: "false [] [{down.w1.iad   its state is starting}]"},
		"not healthy, gone":    {node: node{rounds: []answers{{done}}}, machine: "down", goal: edgewait.Gone, want: "true [e1]"},
		"a typo":               {node: node{rounds: []answers{{done}}}, machine: "upp", want: "false [] [{upp   it is not published"},
		"a typo, gone":         {node: node{rounds: []answers{{done}}}, machine: "upp", goal: edgewait.Gone, want: "false [] [] false} the region has no machine"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				req := edgewait.Request{Goal: cmp.Or(c.goal, edgewait.Served), Names: []string{cmp.Or(c.machine, "up")}, Ignored: c.ignored, Timeout: time.Minute}
				if got := fmt.Sprintln(edgewait.Wait(t.Context(), &c.node, req)); !strings.HasPrefix(got, "{"+c.want) {
					t.Errorf("got %s, want {%s…", got, c.want)
				}
			})
		})
	}
}

func TestTheRouterHardlyDelaysAWait(t *testing.T) {
	done := answers{{Edge: "e1", Done: true}}
	afterASecond := append(slices.Repeat([]answers{{{Edge: "e1"}}}, 5), done)
	noRouter := status.Error(codes.Unavailable, "")
	for name, router := range map[string]node{
		"near": {}, "far": {delay: 900 * time.Millisecond}, "frozen": {delay: 3 * time.Second, listErr: noRouter}, "gone": {listErr: noRouter},
	} {
		for _, c := range []struct {
			rounds []answers
			recent bool
			within time.Duration
		}{{afterASecond, false, time.Second}, {[]answers{done}, true, 50 * time.Millisecond}, {[]answers{done}, false, time.Second}} {
			synctest.Test(t, func(t *testing.T) {
				router.rounds = c.rounds
				router.recent = c.recent
				begun := time.Now()
				deploy := router
				r, err := edgewait.Wait(t.Context(), &deploy, edgewait.Request{Goal: edgewait.Served, Names: []string{"up"}, Timeout: time.Minute})
				if took := time.Since(begun); err != nil || !r.Reached || took != 1200*time.Millisecond {
					t.Errorf("%s router, %d looks, recent %t: served is %+v, %v after %v; want the second of the trial and one look", name, len(c.rounds), c.recent, r, err, took)
				}
				begun = time.Now()
				r, err = edgewait.Wait(t.Context(), &router, edgewait.Request{Goal: edgewait.Gone, Names: []string{"up"}, Timeout: time.Minute})
				if took := time.Since(begun); err != nil || !r.Reached || r.NoRouter != (router.listErr != nil) || took > c.within {
					t.Errorf("%s router, %d looks, recent %t: %+v, %v after %v", name, len(c.rounds), c.recent, r, err, took)
				}
			})
		}
	}
}

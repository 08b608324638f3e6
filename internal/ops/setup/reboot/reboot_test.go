package reboot_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/ops/setup/reboot"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

const (
	ms    = time.Millisecond
	never = time.Hour
)

// fakeNode is a node in the fake time of a bubble.
type fakeNode struct {
	listensAfter time.Duration
	readyAfter   time.Duration
	writesIn     time.Duration
	spreadsIn    time.Duration // until its peer has the write
	machines     uint32        // that lose their traffic
	rewrites     bool          // rows change, although no machine loses traffic

	begun time.Time
	asked []*regionpb.EndBootRequest
}

func (n *fakeNode) EndBoot(ctx context.Context, req *regionpb.EndBootRequest) (*regionpb.EndBootResponse, error) {
	n.asked = append(n.asked, req)
	if time.Since(n.begun) < n.listensAfter {
		return nil, errors.New("no socket")
	}
	if backoff.Wait(ctx, n.writesIn) != nil {
		return nil, errors.New("no answer")
	}
	written := &regionpb.Written{}
	if n.machines > 0 || n.rewrites {
		written.Points = []*clusterpb.Point{{Node: "w1", Version: 7}}
	}
	return &regionpb.EndBootResponse{Written: written, Machines: n.machines}, nil
}

func (n *fakeNode) Wait(ctx context.Context, req *regionpb.WaitRequest) (*regionpb.WaitResponse, error) {
	if req.GetScope() != regionpb.WaitScope_WAIT_SCOPE_REGION || len(req.GetPoints()) != 1 || req.GetTimeoutMs() <= 0 {
		return nil, fmt.Errorf("unexpected request %v", req)
	}
	limit := time.Duration(req.GetTimeoutMs()) * ms
	if err := backoff.Wait(ctx, min(n.spreadsIn, limit)); err != nil {
		return nil, err
	}
	if n.spreadsIn > limit {
		return &regionpb.WaitResponse{Lacks: []*regionpb.Lack{{Node: "w2"}, {Node: "w2"}, {Node: "w3"}}}, nil
	}
	return &regionpb.WaitResponse{Reached: true}, nil
}

func (n *fakeNode) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Fit: time.Since(n.begun) >= n.readyAfter}, nil
}

// outcome is what a hook logs, and how long it holds the system back.
type outcome struct {
	took time.Duration
	line string
}

func play(t *testing.T, node *fakeNode, want outcome, hook func(context.Context, reboot.Node) (string, error)) {
	synctest.Test(t, func(t *testing.T) {
		node.begun = time.Now()
		line, err := hook(t.Context(), node)
		if err != nil {
			line = "error: " + err.Error()
		}
		if got := (outcome{time.Since(node.begun), line}); got != want {
			t.Errorf("after %v: %s\nwant after %v: %s", got.took, got.line, want.took, want.line)
		}
	})
}

func TestABootWaitsNoLongerThanItMust(t *testing.T) {
	const (
		stopped = "stopped the traffic to 2 machines of the last boot"
		none    = "no machine of an earlier boot gets traffic"
		failed  = "error: machines of the last boot may still get traffic: "
	)
	for name, c := range map[string]struct {
		node fakeNode
		want outcome
	}{
		"no machines":                {fakeNode{}, outcome{0, none}},
		"after a shutdown":           {fakeNode{listensAfter: 300 * ms, rewrites: true, spreadsIn: 10 * ms}, outcome{310 * ms, none}},
		"after a cut":                {fakeNode{listensAfter: 300 * ms, machines: 2, spreadsIn: 10 * ms}, outcome{reboot.BootWithin, stopped}},
		"late peers":                 {fakeNode{readyAfter: 500 * ms, machines: 2}, outcome{reboot.BootWithin, stopped}},
		"no peers, after a shutdown": {fakeNode{readyAfter: never, rewrites: true}, outcome{0, none}},
		"no peers, after a cut": {
			fakeNode{readyAfter: never, machines: 2},
			outcome{reboot.BootWithin, "error: " + stopped + ", but proxies may not know, because the node has not caught up with its region"},
		},
		"dead peers": {
			fakeNode{machines: 2, spreadsIn: never},
			outcome{reboot.BootWithin, "error: " + stopped + ", but these nodes have not confirmed it: w2, w3"},
		},
		"a late node": {
			fakeNode{listensAfter: 3500 * ms, machines: 2},
			outcome{reboot.BootWithin, "error: " + stopped + ", but proxies had little time to follow"},
		},
		"no node":        {fakeNode{listensAfter: never}, outcome{reboot.BootWithin, failed + "waited 4s for the node: no socket"}},
		"a hanging node": {fakeNode{writesIn: never}, outcome{reboot.BootWithin, failed + "waited 4s for the node: no answer"}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, &c.node, c.want, reboot.AfterBoot)
			for _, req := range c.node.asked {
				if req.GetShutdown() {
					t.Error("the hook has ended the boot that has just begun")
				}
			}
		})
	}
}

func shutdownIn(state string, err error) func(context.Context, reboot.Node) (string, error) {
	return func(ctx context.Context, node reboot.Node) (string, error) {
		return reboot.BeforeShutdown(ctx, node, func(context.Context) (string, error) { return state, err })
	}
}

func TestAShutdownWaitsNoLongerThanItMust(t *testing.T) {
	const (
		stopped = "stopped the traffic to 1 machine for the shutdown"
		failed  = "error: machines may get traffic while they shut down: "
	)
	for name, c := range map[string]struct {
		node fakeNode
		want outcome
	}{
		"no machines": {fakeNode{}, outcome{0, "stopped the traffic to 0 machines for the shutdown"}},
		"a machine":   {fakeNode{machines: 1, spreadsIn: 10 * ms}, outcome{2010 * ms, stopped}},
		"dead peers": {
			fakeNode{machines: 1, spreadsIn: never},
			outcome{reboot.ShutdownWithin, "error: " + stopped + ", but these nodes have not confirmed it: w2, w3"},
		},
		"no node":        {fakeNode{listensAfter: never}, outcome{0, failed + "no socket"}},
		"a hanging node": {fakeNode{writesIn: never}, outcome{reboot.ShutdownWithin, failed + "no answer"}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, &c.node, c.want, shutdownIn("stopping", nil))
			if len(c.node.asked) != 1 || !c.node.asked[0].GetShutdown() {
				t.Errorf("want one request with shutdown, got %v", c.node.asked)
			}
		})
	}
}

func TestOnlyAShutdownEndsThisBoot(t *testing.T) {
	node := &fakeNode{machines: 1}
	for _, state := range []string{"initializing", "starting", "running", "degraded", "maintenance", "offline"} {
		play(t, node, outcome{0, "the system is not shutting down, so machines keep their traffic"}, shutdownIn(state, nil))
	}
	unknown := "error: machines keep their traffic, because systemd does not say whether the system shuts down: no bus"
	play(t, node, outcome{0, unknown}, shutdownIn("", errors.New("no bus")))
	if len(node.asked) > 0 {
		t.Errorf("the node was asked: %v", node.asked)
	}
}

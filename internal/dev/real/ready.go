package real

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	readyWithin  = 2 * time.Minute        // for each node: a large fleet on a small machine takes its time
	answerWithin = 10 * time.Second       // for one answer of a node that starts beside many others
	poll         = 100 * time.Millisecond // between two questions to a node that is not ready
)

var errTooLong = errors.New("timed out")

// until calls ok until it returns nil, the time is over, or a node ends by itself.
func (f *Fleet) until(ctx context.Context, ok func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, readyWithin, errTooLong)
	defer cancel()
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for {
		call, cancel := context.WithTimeout(ctx, answerWithin)
		err := ok(call)
		cancel()
		if err == nil {
			return nil
		}
		for _, r := range f.runs() {
			if r.isOver() && !r.asked.Load() {
				return fmt.Errorf("node %v exited: %w", r.node, r.err)
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		case <-tick.C:
		}
	}
}

// AddRegions makes every region known at a global node.
func (f *Fleet) AddRegions(ctx context.Context, global devfleet.Node) error {
	operator := globalv1.NewOperatorServiceClient(f.Conn(global))
	for _, r := range f.plan.Spec.Regions {
		g := f.plan.Generations[r]
		err := f.until(ctx, func(ctx context.Context) error {
			_, err := operator.AddRegion(ctx, &globalv1.AddRegionRequest{
				Region: string(r), Generation: &clusterv1.Generation{Number: g.Number, Bits: g.Bits},
			})
			return err
		})
		if err != nil {
			return fmt.Errorf("add region %s: %w", r, err)
		}
	}
	return nil
}

// WaitReady returns when each of these nodes is ready.
func (f *Fleet) WaitReady(ctx context.Context, nodes ...devfleet.Node) error {
	for _, n := range nodes {
		if err := f.until(ctx, func(ctx context.Context) error { return f.Ready(ctx, n) }); err != nil {
			return fmt.Errorf("node %v is not ready: %w", n, err)
		}
	}
	return nil
}

// Ready reports why a node is not ready, or nil. A region node must be connected with
// all others of its region that run, and a router must know every region.
func (f *Fleet) Ready(ctx context.Context, n devfleet.Node) error {
	_, err := f.status(ctx, n)
	return err
}

// Version returns the version of a node; empty if it does not answer.
func (f *Fleet) Version(ctx context.Context, n devfleet.Node) string {
	version, _ := f.status(ctx, n)
	return version
}

// status returns a node's version, and why the node is not ready.
func (f *Fleet) status(ctx context.Context, n devfleet.Node) (version string, err error) {
	switch n.Role {
	case devfleet.Global:
		s, err := f.Global(n).Status(ctx, &globalv1.StatusRequest{})
		if err == nil && !s.Serving {
			err = fmt.Errorf("it is not serving: %s", s.NotServingBecause)
		}
		return s.GetVersion(), err
	case devfleet.Router:
		s, err := f.Router(n).Status(ctx, &routerv1.StatusRequest{})
		if err == nil {
			err = f.knowsRegions(s)
		}
		return s.GetVersion(), err
	}
	s, err := f.Region(n).Status(ctx, &regionv1.StatusRequest{})
	if err == nil {
		err = f.connected(n, s)
	}
	return s.GetVersion(), err
}

func (f *Fleet) connected(n devfleet.Node, s *regionv1.StatusResponse) error {
	if !s.Fit {
		return fmt.Errorf("it has not caught up: %s", s.UnfitBecause)
	}
	connected := map[string]bool{string(n.Name): true}
	for _, m := range s.Members {
		connected[m.Node] = connected[m.Node] || m.Connected
	}
	for _, r := range f.runs() {
		if r.node.Region == n.Region && !r.isOver() && !connected[string(r.node.Name)] {
			return fmt.Errorf("it is not connected to %v", r.node)
		}
	}
	return nil
}

func (f *Fleet) knowsRegions(s *routerv1.StatusResponse) error {
	if !s.Ready {
		return fmt.Errorf("it is not ready: %s", strings.Join(s.Alarms, "; "))
	}
	state := map[fleet.Region]clusterv1.CoverageState{}
	for _, r := range s.Regions {
		state[fleet.Region(r.Region)] = r.GetCoverage().GetState()
	}
	for _, r := range f.plan.Spec.Regions {
		switch state[r] {
		case clusterv1.CoverageState_COVERAGE_STATE_LIVE, clusterv1.CoverageState_COVERAGE_STATE_PRUNED:
		default:
			return fmt.Errorf("it sees region %s as %v", r, state[r])
		}
	}
	return nil
}

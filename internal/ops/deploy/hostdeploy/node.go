package hostdeploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/ops/deploy/compose"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// node is this worker's region node, and the edges behind it. Machines have the names of their containers.
type node interface {
	identify(ctx context.Context) (region, worker string, err error)
	// machines returns the published machines of this worker, by name.
	machines(ctx context.Context) (map[string]machineState, error)
	// fullShare returns the percentage of the region's traffic that the weights give some machines together.
	fullShare(ctx context.Context, names []string) (float64, error)
	setShare(ctx context.Context, cs compose.Containers, each float64) error
	// setDrained skips a name that is no machine.
	setDrained(ctx context.Context, name string, drained bool) error
	// wait returns the edges that have confirmed the goal.
	wait(ctx context.Context, goal edgewait.Goal, names []string, timeout time.Duration) ([]string, error)
	uncounted(ctx context.Context, names []string) ([]edgewait.Reason, error)
	judge(names []string) judge
}

// judge is an edgewait.Judge.
type judge interface {
	Run(ctx context.Context) error
	AwaitStep(ctx context.Context, last bool) error
	Verdict() edgewait.Verdict
}

type machineState struct {
	drained bool
	healthy bool // nothing but a drain keeps traffic from it
}

// answerWithin limits each request to the node.
const answerWithin = 10 * time.Second

type regionNode struct {
	client         regionpb.RegionServiceClient
	ignored        []string
	worker, suffix string // set by identify
}

func (n *regionNode) identify(ctx context.Context) (region, worker string, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	s, err := n.client.Status(ctx, &regionpb.StatusRequest{})
	n.worker = s.GetNode()
	n.suffix = "." + s.GetNode() + "." + s.GetRegion()
	return s.GetRegion(), s.GetNode(), err
}

func (n *regionNode) list(ctx context.Context, req *regionpb.ListMachinesRequest) ([]machineadmin.Machine, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return machineadmin.Fetch(ctx, n.client, req)
}

func (n *regionNode) machines(ctx context.Context) (map[string]machineState, error) {
	list, err := n.list(ctx, &regionpb.ListMachinesRequest{Worker: n.worker})
	states := map[string]machineState{}
	for _, m := range list {
		unfit := slices.ContainsFunc(m.WhyNot, func(why string) bool { return why != machine.WhyDrained })
		states[strings.TrimSuffix(m.ID, n.suffix)] = machineState{drained: m.Drained, healthy: !unfit}
	}
	return states, err
}

func (n *regionNode) fullShare(ctx context.Context, names []string) (float64, error) {
	isNamed := func(m machineadmin.Machine) bool { return slices.Contains(names, strings.TrimSuffix(m.ID, n.suffix)) }
	here, err := n.list(ctx, &regionpb.ListMachinesRequest{Worker: n.worker})
	i := slices.IndexFunc(here, isNamed)
	if i < 0 {
		return 0, cmp.Or(err, errors.New("the new containers are no longer published"))
	}
	all, err := n.list(ctx, &regionpb.ListMachinesRequest{App: here[i].App})
	var named, total int
	for _, m := range all {
		weight := trait.Of(string(m.Metadata)).EffectiveWeight()
		if isNamed(m) {
			named += weight
		}
		if isNamed(m) || m.Routable {
			total += weight
		}
	}
	return 100 * float64(named) / float64(max(total, 1)), err
}

func (n *regionNode) setShare(ctx context.Context, cs compose.Containers, each float64) error {
	var names []string
	for _, c := range cs {
		names = append(names, machineadmin.OfContainer(c.Name, c.ID))
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return machineadmin.SetShare(ctx, n.client, names, each)
}

func (n *regionNode) setDrained(ctx context.Context, name string, drained bool) error {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	_, err := n.client.DrainMachines(ctx, &regionpb.DrainMachinesRequest{Ids: []string{name}, Undo: !drained})
	if status.Code(err) == codes.NotFound {
		return nil
	}
	return err
}

func (n *regionNode) wait(ctx context.Context, goal edgewait.Goal, names []string, timeout time.Duration) ([]string, error) {
	r, err := edgewait.Wait(ctx, n.client, edgewait.Request{Goal: goal, Names: names, Ignored: n.ignored, Timeout: timeout})
	if err != nil || r.Reached {
		return r.Edges, err
	}
	remedy := "raise --timeout, or use --ready if the region has no edge for the app"
	switch first := r.Pending[0]; {
	case first.Machine != "":
		remedy = "fix it, or raise --timeout"
	case first.Edge != "":
		remedy = "fix it, raise --timeout, or leave out an edge that is down with --ignore-edge NAME"
	}
	var causes []string
	for _, why := range r.Pending {
		causes = append(causes, describe(why))
	}
	return nil, fmt.Errorf("still waiting after %v: %s: %s", timeout, strings.Join(causes, "; "), remedy)
}

func describe(why edgewait.Reason) string {
	if subject := cmp.Or(why.Machine, why.Edge, why.Node); subject != "" {
		return subject + ": " + why.Reason
	}
	return why.Reason
}

func (n *regionNode) uncounted(ctx context.Context, names []string) ([]edgewait.Reason, error) {
	return edgewait.Uncounted(ctx, n.client, names, n.ignored)
}

func (n *regionNode) judge(names []string) judge {
	return edgewait.NewJudge(n.client, names, n.ignored)
}

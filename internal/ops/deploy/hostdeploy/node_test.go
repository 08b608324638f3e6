package hostdeploy

import (
	"context"
	"io"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/ops/inspect/edgewait"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/machine"
)

// region is the node of worker w1, and lists machines.
type region struct {
	regionpb.RegionServiceClient
	all []*regionpb.Machine
}

func (region) Status(context.Context, *regionpb.StatusRequest, ...grpc.CallOption) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Node: "w1", Region: "iad"}, nil
}

func (region) GetMachine(context.Context, *regionpb.GetMachineRequest, ...grpc.CallOption) (*regionpb.GetMachineResponse, error) {
	return nil, status.Error(codes.NotFound, "no machine")
}

func (region) DrainMachines(context.Context, *regionpb.DrainMachinesRequest, ...grpc.CallOption) (*regionpb.DrainMachinesResponse, error) {
	return nil, status.Error(codes.NotFound, "no machine")
}

func (r region) ListMachines(_ context.Context, req *regionpb.ListMachinesRequest, _ ...grpc.CallOption) (grpc.ServerStreamingClient[regionpb.ListMachinesResponse], error) {
	l := &listing{reply: &regionpb.ListMachinesResponse{}}
	for _, m := range r.all {
		if m.GetApp() == req.GetApp() || m.GetWorker() == req.GetWorker() {
			l.reply.Machines = append(l.reply.Machines, m)
		}
	}
	return l, nil
}

type listing struct {
	grpc.ClientStream
	reply *regionpb.ListMachinesResponse
}

func (l *listing) Recv() (*regionpb.ListMachinesResponse, error) {
	reply := l.reply
	if l.reply = nil; reply == nil {
		return nil, io.EOF
	}
	return reply, nil
}

func TestTheNodeDescribesMachinesByTheirContainersNames(t *testing.T) {
	n := &regionNode{client: region{all: []*regionpb.Machine{
		{Id: "new.w1.iad", Worker: "w1", App: "shop", Routable: true},
		{Id: "drained.w1.iad", Worker: "w1", App: "shop", WhyNot: []string{machine.WhyDrained}},
		{Id: "failing.w1.iad", Worker: "w1", App: "shop", WhyNot: []string{"it is failing"}},
		{Id: "blog.w1.iad", Worker: "w1", App: "blog", Routable: true},
		{Id: "new.w2.iad", Worker: "w2", App: "shop", Routable: true, Metadata: `{"firebreak":{"weight":3}}`},
	}}}
	if _, _, err := n.identify(t.Context()); err != nil {
		t.Fatal(err)
	}
	if full, err := n.fullShare(t.Context(), []string{"new"}); full != 25 || err != nil {
		t.Errorf("the full share is %v, with the error %v", full, err)
	}
	if states, err := n.machines(t.Context()); len(states) != 4 || !states["drained"].healthy || states["failing"].healthy || err != nil {
		t.Errorf("the states are %v, with the error %v", states, err)
	}
	if err := n.setDrained(t.Context(), "no-machine", true); err != nil {
		t.Error(err)
	}
	if _, err := n.wait(t.Context(), edgewait.Ready, []string{"late"}, 0); err == nil || !strings.Contains(err.Error(), "late: it is not published") {
		t.Errorf("the wait ends with %v", err)
	}
}

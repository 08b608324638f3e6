package workeradmin_test

import (
	"context"
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/ops/steer/machineadmin"
	"github.com/firebreak-dev/firebreak/internal/ops/steer/workeradmin"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// lister is a node that answers each call of ListMachines with the same machines.
type lister struct {
	regionpb.RegionServiceClient
	grpc.ClientStream
	machines []*regionpb.Machine
}

func (l lister) ListMachines(context.Context, *regionpb.ListMachinesRequest, ...grpc.CallOption) (regionpb.RegionService_ListMachinesClient, error) {
	return &l, nil
}

func (l *lister) Recv() (*regionpb.ListMachinesResponse, error) {
	if l.machines == nil {
		return nil, io.EOF
	}
	defer func() { l.machines = nil }()
	return &regionpb.ListMachinesResponse{Machines: l.machines}, nil
}

func TestAnAppIsStrandedUnlessAHealthyMachineStays(t *testing.T) {
	type machine = regionpb.Machine
	on := func(worker string) *machine {
		return &machine{Worker: worker, App: "db", Current: true, State: regionpb.MachineState_MACHINE_STATE_STARTED}
	}
	for _, tt := range []struct {
		name     string
		change   func(here, other *machine)
		stranded bool
	}{
		{"another is healthy", func(_, _ *machine) {}, false},
		{"it is on the same worker", func(_, m *machine) { m.Worker = "w1" }, true},
		{"its worker leaves too", func(_, m *machine) { m.Worker = "w3" }, true},
		{"its worker is drained or dead", func(_, m *machine) { m.Suspect = true }, true},
		{"it fails", func(_, m *machine) { m.Health = regionpb.HealthStatus_HEALTH_STATUS_FAILING }, true},
		{"it is starting", func(_, m *machine) { m.State = regionpb.MachineState_MACHINE_STATE_STARTING }, true},
		{"it has weight 0", func(_, m *machine) { m.Metadata = `{"firebreak":{"weight":0}}` }, true},
		{"it is replaced", func(_, m *machine) { m.Current = false }, true},
		{"the app runs nowhere", func(a, b *machine) {
			a.State = regionpb.MachineState_MACHINE_STATE_STOPPING
			b.State = a.State
		}, false},
	} {
		here, other := on("w1"), on("w2")
		tt.change(here, other)
		node := lister{machines: []*machine{here, other}}
		own := machineadmin.FromProto(here)
		got, err := workeradmin.Stranded(t.Context(), node, []machineadmin.Machine{own, own}, "w1", "w3")
		var want []string
		if tt.stranded {
			want = []string{"db"}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, want)
		}
	}
}

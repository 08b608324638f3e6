package cli_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// reseedable is a gateway with a copy of itself, and with data of an earlier generation.
type reseedable struct {
	regionpb.UnimplementedRegionServiceServer
	address string
}

func (r *reseedable) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{Node: "a", Grpc: r.address, PutAside: &clusterpb.Generation{Number: 1, Bits: 5}}, nil
}

func (r *reseedable) PrepareReseed(
	_ context.Context, request *regionpb.PrepareReseedRequest,
) (*regionpb.PrepareReseedResponse, error) {
	if request.GetFrom() != "/copies" || request.GetOf() != "a" {
		return nil, status.Error(codes.NotFound, "no checkpoints")
	}
	return &regionpb.PrepareReseedResponse{
		MomentUnixMs: request.GetAtUnixMs(), Rows: 3, Bytes: 1 << 20,
		Undone: &regionpb.Undone{Drains: []string{"machine m1 on a"}, Published: []string{"db-1 (app db) on a"}},
	}, nil
}

func (r *reseedable) Reseed(context.Context, *regionpb.ReseedRequest) (*regionpb.ReseedResponse, error) {
	return &regionpb.ReseedResponse{}, nil
}

func (g *fakeGlobal) RaiseGeneration(
	context.Context, *globalpb.RaiseGenerationRequest,
) (*globalpb.RaiseGenerationResponse, error) {
	return &globalpb.RaiseGenerationResponse{}, nil
}

// The tests of package reseed cover the procedure.
func TestReseedChecksItsFlagsAndPrintsTheNextStep(t *testing.T) {
	f, n := newFleet(t), &reseedable{}
	n.address = f.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: "a"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, n)
	})
	global := f.Serve(identity.ID{Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterOperatorServiceServer(s, &fakeGlobal{})
		globalpb.RegisterDirectoryServiceServer(s, &fakeDirectory{regions: []*globalpb.RegionInfo{{
			Region: "iad", Generation: &clusterpb.Generation{Number: 2, Bits: 7},
			Record: &globalpb.RegionRecord{Gateways: []*globalpb.Gateway{{Node: "a", Address: n.address}}},
		}}})
	})
	const ofA, next = "--from /copies --of a ", "3-0000000000000009"
	for _, c := range []struct {
		flags string
		code  int
		says  string
	}{
		{ofA, 0, "fetch the data from the others): 3 rows, 1 MB each"},
		{ofA + "--at 2026-11-25T13:00:00Z", 0, "--from '/copies' --of a --at 2026-11-25T13:00:00.000Z --generation 3-"},
		{ofA + "--generation " + next, 0, "restart now, in generation " + next},
		{ofA, 0, "traffic would return:\n  machine m1 on a\nThese machines were published by hand"},
		{"--undo", 0, "Drains and machines published by hand return"},
		{"--undo", 0, "firebreak region reseed iad --undo=1-0000000000000005 --generation 3-"},
		{"--join " + n.address, 0, "is restarting, with the generation id 2-0000000000000007"},
		{"--from /copies --of z", 3, "no checkpoints"},
		{"--undo=1-0000000000000006", 3, "--undo without a value finds the previous generation"},
		{"", 2, "give either --from and --of (with an optional --at), or --undo"},
		{"--of a", 2, "give both --from and --of"},
		{"--undo --join " + n.address, 2, "--join cannot be combined"},
		{"--undo=1", 2, `--undo: "1"`},
		{ofA + "--at noon", 2, `--at "noon"`},
		{ofA + "--generation 3", 2, `--generation: "3"`},
	} {
		got := run(t, "", words("region reseed iad --node "+global+" "+c.flags, f.as(identity.Operator)...)...)
		if got.code != c.code || !strings.Contains(got.out+got.err, c.says) {
			t.Errorf("%s: %v", c.flags, got)
		}
	}
}

package cli_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// reseedable is a node whose copies are in a directory on its own host.
type reseedable struct {
	fakeRegion
	mu    sync.Mutex
	begun *regionpb.ReseedRequest
}

func (r *reseedable) PrepareReseed(_ context.Context, req *regionpb.PrepareReseedRequest) (*regionpb.PrepareReseedResponse, error) {
	if req.GetOf() != r.node {
		return nil, status.Errorf(codes.NotFound, "%s has no checkpoints of node %q", req.GetFrom(), req.GetOf())
	}
	return &regionpb.PrepareReseedResponse{MomentUnixMs: 1_700_000_000_000, Rows: 3, Bytes: 1 << 20}, nil
}

func (r *reseedable) Reseed(_ context.Context, req *regionpb.ReseedRequest) (*regionpb.ReseedResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun = req
	return &regionpb.ReseedResponse{}, nil
}

func (g *fakeGlobal) RaiseGeneration(context.Context, *globalpb.RaiseGenerationRequest) (*globalpb.RaiseGenerationResponse, error) {
	return &globalpb.RaiseGenerationResponse{}, nil
}

func TestReseedTakesACopyThatLiesOnOneHost(t *testing.T) {
	f := newFleet(t)
	nodes := map[string]*reseedable{}
	record := &globalpb.RegionRecord{}
	for _, name := range []string{"a", "b", "c"} {
		n := &reseedable{fakeRegion: fakeRegion{node: name}}
		nodes[name] = n
		address := f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: name}, func(s grpc.ServiceRegistrar) {
			regionpb.RegisterRegionServiceServer(s, n)
		})
		n.grpc = address
		record.Gateways = append(record.Gateways, &globalpb.Gateway{Node: name, Address: address})
	}
	g := f.Serve(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterOperatorServiceServer(s, &fakeGlobal{})
		globalpb.RegisterDirectoryServiceServer(s, &fakeDirectory{regions: []*globalpb.RegionInfo{{
			Region: "iad", Generation: &clusterpb.Generation{Number: 1, Bits: 7}, Record: record,
		}}})
	})
	line := append(words("region reseed iad --from /copies --of b --node "+g), f.as(identity.Operator)...)
	got := run(t, "", line...)
	if got.code != 0 || !strings.Contains(got.out, "fill from the others") {
		t.Fatal(got)
	}
	if got = run(t, "", append(slices.Clone(line), "--generation", "2-0000000000000009")...); got.code != 0 {
		t.Fatal(got)
	}
	for name, n := range nodes {
		if back := n.begun.GetBack().GetNumber(); n.begun == nil || (back == 2) != (name != "b") {
			t.Errorf("%s begins with %v: whoever lacks the copy begins empty", name, n.begun)
		}
	}
	if got := run(t, "", words("region reseed iad --from /copies --of z --node "+g, f.as(identity.Operator)...)...); got.code != 3 || !strings.Contains(got.err, `no checkpoints of node "z"`) {
		t.Errorf("a copy that no host has: %v", got)
	}
}

func TestANodeJoinsAReseedBeforeAGatewayHasReported(t *testing.T) {
	f := newFleet(t)
	n := &reseedable{fakeRegion: fakeRegion{node: "a"}}
	address := f.Serve(identity.ID{Fleet: "acme", Role: identity.Gateway, Region: "iad", Name: "a"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, n)
	})
	g := f.Serve(identity.ID{Fleet: "acme", Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterDirectoryServiceServer(s, &fakeDirectory{regions: []*globalpb.RegionInfo{{Region: "iad", Generation: &clusterpb.Generation{Number: 2, Bits: 7}}}})
	})
	got := run(t, "", words("region reseed iad --join "+address+" --node "+g, f.as(identity.Operator)...)...)
	if got.code != 0 || n.begun.GetGeneration().GetNumber() != 2 {
		t.Errorf("%v; the node begins with %v", got, n.begun)
	}
}

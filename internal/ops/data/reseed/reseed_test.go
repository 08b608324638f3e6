package reseed_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport/wire"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/data/reseed"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	globalpb "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// The generation of the region, and that of the reseed.
var (
	current = appreport.Generation{Number: 2, Bits: 7}
	next    = appreport.Generation{Number: 3, Bits: 9}
)

// fakeNode is a gateway whose copies are in a directory on its own host.
type fakeNode struct {
	regionpb.UnimplementedRegionServiceServer
	name, address     string
	generation, aside appreport.Generation
	members           []*regionpb.Member
	restore           func(context.Context) (moment int64, err error) // nil: it has only its own copies

	order atomic.Pointer[regionpb.ReseedRequest]
}

func (n *fakeNode) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return &regionpb.StatusResponse{
		Node: n.name, Grpc: n.address, Members: n.members,
		Generation: wire.EncodeGeneration(n.generation), PutAside: wire.EncodeGeneration(n.aside),
	}, nil
}

func (n *fakeNode) PrepareReseed(
	ctx context.Context, request *regionpb.PrepareReseedRequest,
) (_ *regionpb.PrepareReseedResponse, err error) {
	answer := &regionpb.PrepareReseedResponse{MomentUnixMs: 1000, Rows: 3, Bytes: 1 << 20}
	if n.restore != nil {
		answer.MomentUnixMs, err = n.restore(ctx)
	} else if request.GetOf() != n.name {
		err = status.Errorf(codes.NotFound, "%s has no checkpoints of node %q", request.GetFrom(), request.GetOf())
	}
	return answer, err
}

func (n *fakeNode) Reseed(_ context.Context, request *regionpb.ReseedRequest) (*regionpb.ReseedResponse, error) {
	n.order.Store(request)
	return &regionpb.ReseedResponse{}, nil
}

// data says with which data the node was told to restart.
func (n *fakeNode) data() string {
	order := n.order.Load()
	switch back := wire.DecodeGeneration(order.GetBack()); {
	case order == nil:
		return "-"
	case order.GetBack() == nil:
		return "copy"
	case back == wire.DecodeGeneration(order.GetGeneration()):
		return "empty"
	default:
		return fmt.Sprint(back.Number)
	}
}

// region is region iad with the nodes a, b and c, and its global node.
type region struct {
	globalpb.UnimplementedDirectoryServiceServer
	globalpb.UnimplementedOperatorServiceServer
	client  *client.Client
	a, b, c fakeNode
	record  globalpb.RegionRecord
	raised  atomic.Bool
}

func (r *region) ListRegions(context.Context, *globalpb.ListRegionsRequest) (*globalpb.ListRegionsResponse, error) {
	iad := &globalpb.RegionInfo{Region: "iad", Generation: wire.EncodeGeneration(current), Record: &r.record}
	return &globalpb.ListRegionsResponse{Regions: []*globalpb.RegionInfo{iad}}, nil
}

func (r *region) RaiseGeneration(
	context.Context, *globalpb.RaiseGenerationRequest,
) (*globalpb.RaiseGenerationResponse, error) {
	r.raised.Store(true)
	return &globalpb.RaiseGenerationResponse{}, nil
}

func (r *region) data() string { return r.a.data() + " " + r.b.data() + " " + r.c.data() }

func newRegion(t *testing.T) *region {
	t.Parallel()
	f, r := fleettest.New(t), &region{}
	for name, n := range map[string]*fakeNode{"a": &r.a, "b": &r.b, "c": &r.c} {
		n.name, n.generation = name, current
		n.address = f.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: name}, func(s grpc.ServiceRegistrar) {
			regionpb.RegisterRegionServiceServer(s, n)
		})
		r.record.Gateways = append(r.record.Gateways, &globalpb.Gateway{Node: name, Address: n.address})
	}
	global := f.Serve(identity.ID{Role: identity.Global, Name: "g1"}, func(s grpc.ServiceRegistrar) {
		globalpb.RegisterOperatorServiceServer(s, r)
		globalpb.RegisterDirectoryServiceServer(s, r)
	})
	r.client = f.Client(identity.Operator, client.Settings{Node: global})
	return r
}

func copyOf(t *testing.T, node string) reseed.Config {
	return reseed.Config{Region: "iad", From: "/copies", Of: node, BudgetMB: 100, Note: t.Logf}
}

func TestReseedTakesACopyThatLiesOnOneHost(t *testing.T) {
	r := newRegion(t)
	r.c.restore = func(context.Context) (int64, error) { return 999, nil } // an older copy
	plan, err := reseed.Preview(t.Context(), r.client, copyOf(t, "b"))
	if err != nil || !strings.HasPrefix(plan.Generation, "3-") || plan.Rows != 3 || r.data() != "- - -" {
		t.Fatalf("%+v, %v; the nodes restart with %s", plan, err, r.data())
	}
	result, err := reseed.Run(t.Context(), r.client, copyOf(t, "b"), next)
	if err != nil || result.Err() != nil || !r.raised.Load() || r.data() != "empty copy empty" {
		t.Errorf("%+v, %v; the nodes restart with %s", result, err, r.data())
	}
}

func TestACopyThatNoHostHasIsNotFound(t *testing.T) {
	r := newRegion(t)
	_, err := reseed.Preview(t.Context(), r.client, copyOf(t, "z"))
	if exit.Code(err) != exit.NotFound || !strings.Contains(err.Error(), `no checkpoints of node "z"`) {
		t.Error(err)
	}
}

func TestAFailedRestoreStopsTheOthersAndChangesNothing(t *testing.T) {
	r := newRegion(t)
	r.a.restore = func(ctx context.Context) (int64, error) {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	r.c.restore = func(context.Context) (int64, error) { return 0, status.Error(codes.Internal, "disk full") }
	_, err := reseed.Run(t.Context(), r.client, copyOf(t, "b"), next)
	if !strings.Contains(fmt.Sprint(err), "disk full\nnothing has changed") || r.raised.Load() || r.data() != "- - -" {
		t.Errorf("%v; the nodes restart with %s", err, r.data())
	}
}

func TestAnInterruptedReseedContinuesAndNamesWhoIsAway(t *testing.T) {
	r := newRegion(t)
	r.b.generation = next
	r.a.members = []*regionpb.Member{{Node: "c"}, {Node: "d"}}
	result, err := reseed.Run(t.Context(), r.client, copyOf(t, "b"), next)
	if err != nil || r.data() != "empty - empty" || !slices.Equal(result.Missed, []string{"d"}) {
		t.Errorf("%+v, %v; the nodes restart with %s", result, err, r.data())
	}
	if err := result.Err(); exit.Code(err) != exit.Partial {
		t.Errorf("without node d: %v", err)
	}
}

func TestUndoReturnsToWhatWasPutAside(t *testing.T) {
	r := newRegion(t)
	cfg := reseed.Config{Region: "iad", Undo: true}
	if _, err := reseed.Preview(t.Context(), r.client, cfg); exit.Code(err) != exit.NotFound {
		t.Errorf("without a reseed before: %v", err)
	}
	r.c.aside = appreport.Generation{Number: 1, Bits: 5}
	plan, err := reseed.Preview(t.Context(), r.client, cfg)
	if err != nil || plan.Back != r.c.aside {
		t.Errorf("%+v, %v", plan, err)
	}
	r.c.generation = next
	if _, err := reseed.Run(t.Context(), r.client, cfg, next); exit.Code(err) != exit.Usage || r.raised.Load() {
		t.Errorf("after an interruption, without the generation: %v", err)
	}
	cfg.Back = plan.Back
	if _, err := reseed.Run(t.Context(), r.client, cfg, next); err != nil || r.data() != "1 1 -" {
		t.Errorf("%v; the nodes restart with %s", err, r.data())
	}
}

func TestANodeJoinsAReseedBeforeAGatewayHasReported(t *testing.T) {
	r := newRegion(t)
	r.record.Gateways = nil
	result, err := reseed.Join(t.Context(), r.client, "iad", r.a.address)
	if err != nil || r.data() != "empty - -" || wire.DecodeGeneration(r.a.order.Load().GetGeneration()) != current {
		t.Errorf("%+v, %v; the node restarts with %v", result, err, r.a.order.Load())
	}
}

package rollout_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/data/rollout"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// twoNodes is the gateway a, which sees the node b in a given state.
type twoNodes struct {
	watchedRegion
	state string
	other string // address of b
}

func (r *twoNodes) Status(context.Context, *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	out := &regionpb.StatusResponse{Region: "iad", Node: "a", Fit: true, Gateway: true, Members: []*regionpb.Member{{Node: "b", State: r.state}}}
	if r.state == "alive" {
		out.Nodes = []*regionpb.StatusResponse{{Region: "iad", Node: "b", Fit: true, Grpc: r.other}}
	}
	return out, nil
}

func TestSchemaStatusIsPartialWithoutEveryNode(t *testing.T) {
	for state, want := range map[string]int{"dead": exit.Partial, "alive": exit.Partial, "expired": exit.Complete} {
		t.Run(state, func(t *testing.T) {
			f := newFixture(t)
			f.gateways["iad"] = f.fleet.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: "a"}, func(s grpc.ServiceRegistrar) {
				regionpb.RegisterRegionServiceServer(s, &twoNodes{state: state, other: fleettest.Nowhere(t)})
			})
			skipped := ""
			got, err := rollout.Compare(t.Context(), f.client, func(err error) { skipped += err.Error() })
			if err != nil || exit.Code(got.Err()) != want || strings.Contains(skipped, "iad/b") != (want == exit.Partial) {
				t.Errorf("got %v, %v; skipped %q", got.Err(), err, skipped)
			}
		})
	}
}

// olderNode plans to drop a table that no file defines.
type olderNode struct{ watchedRegion }

func (*olderNode) PlanSchema(context.Context, *regionpb.PlanSchemaRequest) (*regionpb.PlanSchemaResponse, error) {
	return &regionpb.PlanSchemaResponse{Plan: &regionpb.SchemaPlan{Steps: []*regionpb.SchemaStep{{Act: "drop local table", Table: "cache"}}}}, nil
}

func TestNodeThatWouldDropUnaskedGetsNoFiles(t *testing.T) {
	f := newFixture(t)
	node := &olderNode{}
	f.gateways["iad"] = f.fleet.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: "a"}, func(s grpc.ServiceRegistrar) {
		regionpb.RegisterRegionServiceServer(s, node)
	})
	files := rollout.Files{Dir: f.files(flagsTable)}
	_, err := rollout.Apply(t.Context(), f.node("iad"), files, "", "me")
	if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), "--drop cache") || node.loads != 0 {
		t.Errorf("%v, after %d loads", err, node.loads)
	}
	files.Drop = []string{"cache"}
	if _, err := rollout.Apply(t.Context(), f.node("iad"), files, "", "me"); err != nil || node.loads != 1 {
		t.Errorf("with --drop: %v, after %d loads", err, node.loads)
	}
}

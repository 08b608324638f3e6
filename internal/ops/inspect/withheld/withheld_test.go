package withheld_test

import (
	"context"
	"slices"
	"testing"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/withheld"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	adminpb "github.com/firebreak-dev/firebreak/proto/firebreak/admin/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// gateway has one withheld record.
type gateway struct {
	adminpb.UnimplementedAdminServiceServer
}

func (gateway) ListWithheld(
	_ *adminpb.ListWithheldRequest, s grpc.ServerStreamingServer[adminpb.ListWithheldResponse],
) error {
	return s.Send(&adminpb.ListWithheldResponse{Records: []*adminpb.WithheldRecord{{Hash: "aabb"}}})
}

type router struct {
	routerpb.UnimplementedRouterServiceServer
	regions []*routerpb.RegionInfo
}

func (r router) ListRegions(context.Context, *routerpb.ListRegionsRequest) (*routerpb.ListRegionsResponse, error) {
	return &routerpb.ListRegionsResponse{Regions: r.regions}, nil
}

func TestARegionIsSilentOnlyIfNoGatewayAnswers(t *testing.T) {
	f, down := fleettest.New(t), fleettest.Nowhere(t)
	up := f.Serve(identity.ID{Role: identity.Gateway, Region: "iad", Name: "w1"}, func(s grpc.ServiceRegistrar) {
		adminpb.RegisterAdminServiceServer(s, gateway{})
	})
	list := func(regions ...*routerpb.RegionInfo) (withheld.Listing, error) {
		settings := client.Settings{Router: []string{f.ServeRouter(router{regions: regions})}}
		return withheld.List(t.Context(), f.Client(identity.Operator, settings))
	}
	fra := &routerpb.RegionInfo{Region: "fra", Gateways: []string{down}}
	got, err := list(fra, &routerpb.RegionInfo{Region: "iad", Gateways: []string{down, up}})
	if err != nil || len(got.Records) != 1 || got.Records[0].Node != up {
		t.Fatalf("%+v, %v", got, err)
	}
	if !slices.Equal(got.Silent, []coverage.Silent{{Region: "fra"}}) || exit.Code(got.Err()) != exit.Partial {
		t.Errorf("silent are %v: %v", got.Silent, got.Err())
	}
	if _, err := list(fra); exit.Code(err) != exit.Unanswered {
		t.Errorf("if no node answers: %v", err)
	}
}

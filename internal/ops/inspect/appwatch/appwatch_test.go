package appwatch_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/client"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/ops/inspect/appwatch"
	"github.com/firebreak-dev/firebreak/internal/testkit/inprocess/fleettest"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerpb "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// restarting is a router that fails after machine m1. The next watch gets a whole list, with m2 alone.
type restarting struct {
	routerpb.UnimplementedRouterServiceServer
	watches atomic.Int32
}

func (r *restarting) Watch(s routerpb.RouterService_WatchServer) error {
	n := r.watches.Add(1)
	for _, m := range []*routerpb.WatchResponse{
		{Region: "iad", Event: &routerpb.WatchResponse_Reset_{Reset_: &routerpb.RegionReset{}}},
		{Region: "iad", Event: &routerpb.WatchResponse_Machine{Machine: &regionpb.Machine{Worker: "w1", Id: fmt.Sprint("m", n)}}},
	} {
		if err := s.Send(m); err != nil {
			return err
		}
	}
	if n == 1 {
		return status.Error(codes.Unavailable, "restarting")
	}
	end := &routerpb.WatchResponse_AppSynced{AppSynced: &routerpb.AppSynced{Complete: true}}
	if err := s.Send(&routerpb.WatchResponse{Event: end}); err != nil {
		return err
	}
	<-s.Context().Done()
	return s.Context().Err()
}

func TestAWatchGoesOnWithAWholeList(t *testing.T) {
	t.Parallel()
	f, r := fleettest.New(t), &restarting{}
	c := f.Client(identity.Client, client.Settings{Router: []string{f.ServeRouter(r)}})
	var got []string
	err := appwatch.App(t.Context(), c, appwatch.Config{
		App: "web", Once: true,
		Lost: func(error) { got = append(got, "lost") },
		Handle: func(e appwatch.Event) error {
			got = append(got, fmt.Sprint(e.Event, " ", e.Machines()))
			return nil
		},
	})
	if err != nil || !slices.Equal(got, []string{"reset 0", "machine 0", "lost", "reset 0", "machine 0", "app_synced 1"}) {
		t.Fatalf("%q, %v", got, err)
	}
}

package appwatch_test

import (
	"fmt"
	"slices"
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

// restarting is a router that fails after one machine. It ends the snapshot of a watch that resumes.
type restarting struct {
	routerpb.UnimplementedRouterServiceServer
	positions chan string // from which it was asked
}

func (r *restarting) Watch(s routerpb.RouterService_WatchServer) error {
	hello, err := s.Recv()
	if err != nil {
		return err
	}
	at := string(hello.GetHello().GetPosition())
	r.positions <- at
	if at == "" {
		one := &routerpb.WatchResponse_Machine{Machine: &regionpb.Machine{Worker: "w1", Id: "m1"}}
		if err := s.Send(&routerpb.WatchResponse{Region: "iad", Position: []byte("p1"), Event: one}); err != nil {
			return err
		}
		return status.Error(codes.Unavailable, "restarting")
	}
	end := &routerpb.WatchResponse_AppSynced{AppSynced: &routerpb.AppSynced{Complete: true}}
	if err := s.Send(&routerpb.WatchResponse{Event: end}); err != nil {
		return err
	}
	<-s.Context().Done()
	return s.Context().Err()
}

func TestAWatchGoesOnWhereItStopped(t *testing.T) {
	t.Parallel()
	f, r := fleettest.New(t), &restarting{positions: make(chan string, 8)}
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
	if err != nil || !slices.Equal(got, []string{"machine 0", "lost", "app_synced 1"}) {
		t.Fatalf("%q, %v", got, err)
	}
	if first, second := <-r.positions, <-r.positions; first != "" || second != "p1" {
		t.Errorf("asked from %q, then from %q", first, second)
	}
}

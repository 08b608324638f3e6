package rpc_test

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// forwarder passes the call Status on to another node.
type forwarder struct {
	regionpb.UnimplementedRegionServiceServer
	to regionpb.RegionServiceClient
}

func (f forwarder) Status(ctx context.Context, req *regionpb.StatusRequest) (*regionpb.StatusResponse, error) {
	return f.to.Status(ctx, req)
}

func TestACallThatThePeerLacksSaysWhatToUpgrade(t *testing.T) {
	p := newPKI(t)
	start := func(service *grpc.ServiceDesc, h regionpb.RegionServiceServer) (string, regionpb.RegionServiceClient) {
		lis := tcp(t)
		srv := rpc.NewServer(rpc.ServerConfig{Identity: p.source(nodeID)})
		srv.RegisterService(service, h)
		var group sync.WaitGroup
		group.Go(func() { _ = rpc.Serve(t.Context(), srv, lis) })
		t.Cleanup(group.Wait)
		return lis.Addr().String(), dial(t, lis.Addr().String(), p.source(operatorID))
	}
	withoutMethods := regionpb.RegionService_ServiceDesc
	withoutMethods.Methods = nil
	withoutMethods.Streams = nil
	address, old := start(&withoutMethods, newHandler())
	_, current := start(&regionpb.RegionService_ServiceDesc, forwarder{to: old})
	check := func(call string, err error) {
		t.Helper()
		want := "the process at " + address + " lacks the call RegionService/" + call + ": upgrade Firebreak there"
		if got := status.Convert(err); got.Code() != codes.Unimplemented || got.Message() != want {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	_, err := old.Publish(deadline(t), &regionpb.PublishRequest{})
	check("Publish", err)

	watch, err := old.Watch(deadline(t))
	if err != nil {
		t.Fatal(err)
	}
	_, err = watch.Recv()
	check("Watch", err)

	upload, err := old.Reconcile(deadline(t))
	if err != nil {
		t.Fatal(err)
	}
	_, err = upload.CloseAndRecv()
	check("Reconcile", err)

	_, err = current.Status(deadline(t), &regionpb.StatusRequest{})
	check("Status", err) // it names the node that lacks the call, and not the one that has forwarded it
}

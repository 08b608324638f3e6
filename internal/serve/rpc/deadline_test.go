package rpc_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// patient waits until its deadline and then returns what it waited for.
type patient struct {
	regionpb.UnimplementedRegionServiceServer
}

const waited = "a peer did not come"

func (patient) Publish(ctx context.Context, _ *regionpb.PublishRequest) (*regionpb.PublishResponse, error) {
	<-ctx.Done()
	return nil, status.Error(codes.DeadlineExceeded, waited)
}

func (patient) Reconcile(s regionpb.RegionService_ReconcileServer) error {
	<-s.Context().Done()
	return status.Error(codes.DeadlineExceeded, waited)
}

func (patient) ListMachines(_ *regionpb.ListMachinesRequest, s regionpb.RegionService_ListMachinesServer) error {
	<-s.Context().Done()
	return status.Error(codes.DeadlineExceeded, waited)
}

func TestACallerHearsWhatItsCallWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lis := bufconn.Listen(1 << 16)
		srv := rpc.NewServer(rpc.ServerConfig{Local: true, Fleet: "acme"})
		regionpb.RegisterRegionServiceServer(srv, patient{})
		serving, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- rpc.Serve(serving, srv, lis) }()
		conn, err := grpc.NewClient("passthrough:node", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return lis.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		c := regionpb.NewRegionServiceClient(conn)
		for _, limit := range []time.Duration{100 * time.Millisecond, time.Minute} {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			if _, err := c.Publish(ctx, &regionpb.PublishRequest{}); status.Convert(err).Message() != waited {
				t.Errorf("a call of %v: %v", limit, err)
			}
			cancel()
			ctx, cancel = context.WithTimeout(t.Context(), limit)
			s, err := c.Reconcile(ctx)
			if err == nil {
				_, err = s.CloseAndRecv()
			}
			if status.Convert(err).Message() != waited {
				t.Errorf("a stream of %v: %v", limit, err)
			}
			cancel()
			ctx, cancel = context.WithTimeout(t.Context(), limit)
			list, err := c.ListMachines(ctx, &regionpb.ListMachinesRequest{})
			if err == nil {
				_, err = list.Recv()
			}
			if status.Convert(err).Message() != waited {
				t.Errorf("a list of %v: %v", limit, err)
			}
			cancel()
		}
		_ = conn.Close()
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyAPatientClientWaitsForAnOverloadedServer(t *testing.T) {
	for want, options := range map[codes.Code][]grpc.DialOption{codes.Unavailable: nil, codes.Unimplemented: {rpc.Patient()}} {
		synctest.Test(t, func(t *testing.T) {
			lis := bufconn.Listen(1 << 16)
			srv := grpc.NewServer()
			defer srv.Stop()
			defer time.AfterFunc(10*time.Second, func() { _ = srv.Serve(lis) }).Stop()
			dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return lis.DialContext(ctx) })
			conn, err := rpc.DialSocket("node", append(options, dialer)...)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := regionpb.NewRegionServiceClient(conn).Status(t.Context(), &regionpb.StatusRequest{}); status.Code(err) != want {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

package check

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

func askGRPC(c Check, target netip.AddrPort) attempt {
	return func(ctx context.Context, deadline time.Time) (Result, error) {
		// Connect first, because gRPC would turn the cause of a failure into text.
		conn, err := dial(ctx, target, deadline)
		if err != nil {
			return Result{}, err
		}
		defer conn.Close()
		client, err := clientOn(conn, target)
		if err != nil {
			return Result{}, err
		}
		defer client.Close()
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		answer, err := healthv1.NewHealthClient(client).Check(ctx, &healthv1.HealthCheckRequest{Service: c.Path})
		switch code := status.Code(err); {
		case code == codes.DeadlineExceeded:
			return Result{}, context.DeadlineExceeded
		case err != nil:
			return Result{Output: printable(status.Convert(err).Message())}, failure("gRPC " + code.String())
		case answer.GetStatus() != healthv1.HealthCheckResponse_SERVING:
			return Result{}, failure("gRPC " + answer.GetStatus().String())
		}
		return Result{Status: Passing, Summary: "gRPC SERVING"}, nil
	}
}

// clientOn returns a client that uses conn, and never opens another connection.
func clientOn(conn net.Conn, target netip.AddrPort) (*grpc.ClientConn, error) {
	var used atomic.Bool
	return grpc.NewClient("passthrough:///machine",
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if used.Swap(true) {
				return nil, net.ErrClosed
			}
			return conn, nil
		}),
		grpc.WithAuthority(target.String()),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUserAgent(userAgent),
		grpc.WithReadBufferSize(1024),
		grpc.WithMaxHeaderListSize(maxResponse),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)))
}

package check

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

const errNotGRPC failure = "the answer is not gRPC"

// askGRPC gives grpc-go a connection that is already open. grpc-go turns the errors of a connection
// into text, so a fault of this host would look like a fault of the machine.
func askGRPC(c Check, target netip.AddrPort) attempt {
	return connected(target, func(ctx context.Context, conn net.Conn, deadline time.Time) (Result, error) {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		watched := &watchedConn{Conn: conn}
		client, err := newGRPCClient(watched, authority(target))
		if err != nil {
			return Result{}, err
		}
		defer client.Close()
		var header, trailer metadata.MD
		answer, err := healthv1.NewHealthClient(client).Check(ctx, &healthv1.HealthCheckRequest{Service: c.Path},
			grpc.Header(&header), grpc.Trailer(&trailer))
		switch {
		case err == nil:
			return judgeGRPC(answer.GetStatus()), nil
		case !time.Now().Before(deadline):
			return Result{}, context.DeadlineExceeded
		case len(header)+len(trailer) > 0: // the server speaks gRPC
			s := status.Convert(err)
			return Result{Output: printable.Clip(s.Message(), maxOutput)}, failure("gRPC " + s.Code().String())
		}
		return Result{}, watched.cause()
	})
}

// newGRPCClient returns a client that uses conn, and never connects again.
func newGRPCClient(conn net.Conn, authority string) (*grpc.ClientConn, error) {
	const bufferSize = 1 << 10 // a call has about 200 bytes in each direction
	var used atomic.Bool
	return grpc.NewClient("passthrough:///machine",
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if used.Swap(true) {
				return nil, net.ErrClosed
			}
			return conn, nil
		}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: maxTimeout}),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithAuthority(authority),
		grpc.WithUserAgent(userAgent),
		grpc.WithReadBufferSize(bufferSize),
		grpc.WithWriteBufferSize(bufferSize),
		grpc.WithStaticStreamWindowSize(maxResponse), // a dynamic window costs a ping
		grpc.WithMaxHeaderListSize(maxResponse),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
	)
}

func judgeGRPC(s healthv1.HealthCheckResponse_ServingStatus) Result {
	r := Result{Status: Failing, Summary: "gRPC " + s.String()}
	if s == healthv1.HealthCheckResponse_SERVING {
		r.Status = Passing
	}
	return r
}

// watchedConn reads at most maxResponse bytes, and remembers why reading ended.
type watchedConn struct {
	net.Conn
	received atomic.Int64
	readErr  atomic.Pointer[error] // the first one that is not caused by Close
}

func (w *watchedConn) Read(p []byte) (int, error) {
	left := maxResponse - w.received.Load()
	if left <= 0 {
		return 0, errNotGRPC
	}
	n, err := w.Conn.Read(p[:min(int64(len(p)), left)])
	w.received.Add(int64(n))
	if err != nil && !errors.Is(err, net.ErrClosed) {
		w.readErr.CompareAndSwap(nil, new(err))
	}
	return n, err
}

// cause returns why a call got no answer in gRPC.
func (w *watchedConn) cause() error {
	if err := w.readErr.Load(); err != nil {
		return *err
	}
	if w.received.Load() == 0 {
		return io.EOF // a write noticed the close first
	}
	return errNotGRPC
}

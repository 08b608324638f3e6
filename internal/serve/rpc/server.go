// Package rpc connects the processes of a fleet over gRPC: with mutual TLS on
// TCP, or without TLS on the host's own unix socket. Every call is checked
// against the table in package accesstable. Message sizes, times and the number of
// streams are limited. A panic in a handler fails only its call. Servers
// include health checks and reflection.
package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
)

// Limits of every server and connection.
const (
	MaxMessage       = 4 << 20 // size of a message in either direction, in bytes
	maxHeaders       = 16 << 10
	streamWindow     = 2 << 20 // bytes that a peer may send before they are read; a fixed size saves gRPC the pings that estimate the bandwidth
	connWindow       = 2 * streamWindow
	maxStreams       = 1024                   // per connection
	handshakeTimeout = 10 * time.Second       // limit for the TLS handshake
	drainTimeout     = 3 * time.Second        // for running calls when a server stops
	streamDrain      = 250 * time.Millisecond // for the handlers of cancelled streams when a server stops
	replyDrain       = time.Second            // for sending the reply of a call that has returned
	pingAfter        = 10 * time.Second       // of silence, on either side
	pingTimeout      = 5 * time.Second
	pingFloor        = 5 * time.Second // minimum interval between a client's pings; faster clients are disconnected
)

// ServerConfig configures a server.
type ServerConfig struct {
	Identity     *identity.Source      // certificate of this process; required unless Local
	Fleet        string                // fleet in the identity of local callers; used with Local
	Local        bool                  // for a unix socket: no TLS, callers are processes of this host
	HTTP         http.Handler          // serves callers that speak HTTP/1.1 and not h2, with the same certificates; nil refuses them
	JoinEndpoint JoinEndpoint          // serves callers without a certificate; nil refuses them
	Callers      Callers               // learns the certificates of callers; nil for none
	Logger       *slog.Logger          // nil discards
	Metrics      prometheus.Registerer // nil leaves metrics unregistered

	// Succeeded is called after each unary call that succeeded, before the response is sent; nil for none.
	Succeeded func(caller identity.ID, request, response any)
}

// Server is a gRPC server. Register services on it, then pass it to Serve.
type Server struct {
	*grpc.Server
	gate *gate
	web  *web // nil without ServerConfig.HTTP
}

// NewServer returns a server with health checks and reflection. It panics if
// cfg has neither Identity nor Local, because such a server would not
// authenticate anyone.
func NewServer(cfg ServerConfig) *Server {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	var served *web
	listener, creds := "socket", credentials.TransportCredentials(hostOnly{insecure.NewCredentials()})
	if !cfg.Local {
		if cfg.Identity == nil {
			panic("rpc: a server on TCP needs an identity")
		}
		if cfg.HTTP != nil {
			served = newWeb(cfg.HTTP)
		}
		listener, creds = "tcp", newIdentityTLS(cfg, served)
	}
	g := &gate{cfg: cfg, metrics: newMetrics(cfg.Metrics, listener), created: time.Now()}
	g.stopping, g.stop = context.WithCancel(context.Background())
	srv := grpc.NewServer(
		grpc.Creds(creds),
		grpc.UnaryInterceptor(g.unary),
		grpc.StreamInterceptor(g.stream),
		grpc.MaxRecvMsgSize(MaxMessage),
		BoundedRequests(),
		grpc.MaxSendMsgSize(MaxMessage),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.NumStreamWorkers(uint32(2*runtime.GOMAXPROCS(0))), // reused goroutines keep their grown stacks; if all are busy, calls get new goroutines
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingFloor, PermitWithoutStream: true}),
	)
	grpc_health_v1.RegisterHealthServer(srv, health.NewServer()) // it always reports "serving"
	reflection.Register(srv)
	return &Server{Server: srv, gate: g, web: served}
}

// Serve serves lis until ctx ends, and closes lis. When ctx ends, it cancels
// streams at once, so that watches do not delay the stop, and gives running
// calls drainTimeout to finish.
func Serve(ctx context.Context, srv *Server, lis net.Listener) error {
	if srv.web != nil {
		var web sync.WaitGroup
		web.Go(func() { srv.web.run(ctx) })
		defer web.Wait()
	}
	ended := make(chan error, 1)
	go func() { ended <- srv.Server.Serve(lis) }()
	select {
	case err := <-ended:
		return fmt.Errorf("serve %v: %w", lis.Addr(), err)
	case <-ctx.Done():
	}
	srv.drain()
	if err := <-ended; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve %v: %w", lis.Addr(), err)
	}
	return nil
}

// drain stops the server. A stream handler that waits for its client does not
// notice the cancellation. So once only streams are left, and the last reply has
// had time to leave, drain closes their connections.
func (s *Server) drain() {
	s.gate.stop()
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.Server.GracefulStop()
	}()
	defer func() { <-drained }()
	for range drainTimeout / streamDrain {
		select {
		case <-drained:
			return
		case <-time.After(streamDrain):
		}
		if s.gate.idle() {
			break
		}
	}
	s.Server.Stop()
}

// gate checks and counts the calls of one server.
type gate struct {
	cfg     ServerConfig
	metrics *metrics

	created  time.Time
	calls    atomic.Int64    // running calls, without streams
	busyFor  atomic.Int64    // nanoseconds from created until the last reply has had time to leave
	stopping context.Context // done when the server stops
	stop     context.CancelFunc
}

// idle reports whether no call runs, and the last reply has had time to leave.
func (g *gate) idle() bool {
	return g.calls.Load() == 0 && time.Since(g.created) >= time.Duration(g.busyFor.Load())
}

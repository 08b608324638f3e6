package poolstream

import (
	"context"
	"fmt"
	"net"
	"time"

	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// Socket serves a Server on a unix socket, which the process's user and group may use.
type Socket struct {
	server   *Server
	listener net.Listener
}

// OpenSocket opens the socket. Run serves and closes it; Close closes one that is not run.
func (s *Server) OpenSocket(path string) (*Socket, error) {
	lis, err := rpc.ListenSocket(path)
	if err != nil {
		return nil, fmt.Errorf("pools.socket: %w", err)
	}
	return &Socket{server: s, listener: netutil.LimitListener(lis, 2*maxStreams)}, nil // so that a stream too many gets its error
}

// Close closes the socket.
func (s *Socket) Close() error { return s.listener.Close() }

// Run serves until ctx ends, and returns nil then.
func (s *Socket) Run(ctx context.Context) error {
	srv := grpc.NewServer(
		grpc.WaitForHandlers(true),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
	)
	s.server.Register(srv)
	defer srv.Stop()
	defer context.AfterFunc(ctx, srv.Stop)()
	if err := srv.Serve(s.listener); err != nil && ctx.Err() == nil {
		return fmt.Errorf("serve pools: %w", err)
	}
	return nil
}

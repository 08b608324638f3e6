package xds

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/net/netutil"
	"google.golang.org/grpc/peer"

	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/router/edge/proxyconfig"
)

// errNeedsSocket is why a client gets no settings. They may hold secrets, and every user can call the port.
var errNeedsSocket = errors.New("settings go only to an Envoy that calls the edge's socket: " +
	"run 'firebreak join --proxy envoy', or restart Envoy with the address from the example envoy-bootstrap")

func (s *Server) listen() error {
	if s.cfg.Listen != "" {
		lis, err := net.Listen("tcp", s.cfg.Listen)
		if err != nil {
			return fmt.Errorf("listen for xDS: %w", err)
		}
		s.addr = lis.Addr().String()
		s.add(lis)
	}
	if s.cfg.PoolSocket != "" {
		lis, err := rpc.ListenSocket(s.cfg.PoolSocket)
		if err != nil {
			return fmt.Errorf("pools.socket: %w", err)
		}
		s.add(lis)
	}
	if s.cfg.ListenersFile == "" {
		return nil
	}
	s.socket = proxyconfig.EnvoySocket(s.cfg.ListenersFile)
	lis, err := rpc.ListenSocket(s.socket)
	if err != nil { // an Envoy without settings may still use the port
		s.cfg.Logger.Error("cannot open the socket for Envoy", "path", s.socket, "err", err)
		return nil
	}
	s.add(lis)
	var file syscall.Stat_t
	if syscall.Stat(s.cfg.ListenersFile, &file) == nil {
		_ = os.Lchown(s.socket, -1, int(file.Gid)) // otherwise it keeps the edge's own group
	}
	return nil
}

func (s *Server) add(lis net.Listener) {
	s.listeners = append(s.listeners, netutil.LimitListener(lis, maxStreams))
}

// isAtSocket reports whether a call has come by Envoy's socket.
func (s *Server) isAtSocket(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	return ok && s.socket != "" && p.LocalAddr.String() == s.socket
}

// Addr returns host:port of the TCP listener, or "" for none.
func (s *Server) Addr() string { return s.addr }

// Close closes the listeners.
func (s *Server) Close() (err error) {
	for _, lis := range s.listeners {
		err = errors.Join(err, lis.Close())
	}
	return err
}

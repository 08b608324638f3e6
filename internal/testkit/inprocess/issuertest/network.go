package issuertest

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"google.golang.org/grpc/test/bufconn"
)

// Network implements network.Network for TCP, in memory. Safe for concurrent use.
type Network struct {
	listeners sync.Map // *bufconn.Listener by address
}

// ListenPacket implements network.Network. It always fails.
func (n *Network) ListenPacket(string) (net.PacketConn, error) { return nil, errors.ErrUnsupported }

// Listen implements network.Network.
func (n *Network) Listen(address string) (net.Listener, error) {
	l := bufconn.Listen(1 << 16)
	n.listeners.Store(address, l)
	return l, nil
}

// Dial implements network.Network.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	if l, ok := n.listeners.Load(address); ok {
		if conn, err := l.(*bufconn.Listener).DialContext(ctx); err == nil {
			return conn, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

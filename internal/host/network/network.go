// Package network opens the sockets of a node. The roles use only this
// interface, so that development fleets and tests can add latency, loss and
// partitions.
package network

import (
	"context"
	"fmt"
	"net"
	"net/netip"
)

// Network opens sockets. Addresses are host:port; a listener with port 0 gets a
// free port. Safe for concurrent use.
type Network interface {
	ListenPacket(addr string) (net.PacketConn, error) // UDP
	Listen(addr string) (net.Listener, error)         // TCP
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Host is the real network of this host.
type Host struct{}

// OrHost returns n, or Host if n is nil.
func OrHost(n Network) Network {
	if n == nil {
		return Host{}
	}
	return n
}

// ListenPacket opens a UDP port.
func (Host) ListenPacket(addr string) (net.PacketConn, error) {
	udp, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return nil, fmt.Errorf("bind %q: %w", addr, err)
	}
	conn, err := net.ListenUDP("udp", udp)
	if err != nil {
		return nil, fmt.Errorf("open UDP port %s: %w", addr, err)
	}
	return conn, nil
}

// Listen opens a TCP port.
func (Host) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// Dial connects to a TCP port.
func (Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
}

// OwnIPs returns the addresses of this host's interfaces, or none if they cannot be read.
func OwnIPs() (ips []netip.Addr) {
	all, _ := net.InterfaceAddrs()
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, prefix.Addr().Unmap())
		}
	}
	return ips
}

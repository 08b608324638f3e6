package network

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

// Probe tries to connect to a TCP port, and returns nil if it is open. It resets the connection before
// the handshake is complete, so that the program does not see it. MySQL blocks a host after 100
// connections that do not log in, and many servers log each one.
func Probe(ctx context.Context, address string, timeout time.Duration) error {
	dialer := net.Dialer{Timeout: timeout, KeepAlive: -1, Control: delayAck}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	_ = conn.(*net.TCPConn).SetLinger(0) // the port is open either way
	return conn.Close()
}

// socket is what the kernel says about a TCP socket.
type socket struct {
	cookie    uint64
	user      int  // who has made it; only valid if connected
	connected bool // it is no listener, and a process has it open
}

// Listener returns the kernel's number for the socket of this host that would accept a TCP connection to
// an address, or 0 if it names none. Each new socket has a new number.
func Listener(at netip.AddrPort) uint64 {
	s, _ := findSocket(at, netip.AddrPort{}) // zero after an error
	return s.cookie
}

// PeerUser returns the user at the other end of a TCP connection within this host. Call it before you
// accept the next connection: once conn is reset, another user's connection may get its addresses.
func PeerUser(conn net.Conn) (int, error) {
	here, errHere := netip.ParseAddrPort(conn.LocalAddr().String())
	there, errThere := netip.ParseAddrPort(conn.RemoteAddr().String())
	peer, errPeer := findSocket(there, here)
	own, errOwn := findSocket(here, there) // no process has it open if it is such a later connection
	err := cmp.Or(errHere, errThere, errPeer, errOwn)
	if err == nil && !(peer.connected && own.connected) {
		err = errors.New("the caller has closed its socket")
	}
	return peer.user, err
}

//go:build !linux

package network

import (
	"net/netip"
	"syscall"
)

// delayAck does nothing, so programs see the connections.
func delayAck(_, _ string, _ syscall.RawConn) error { return nil }

// Listener returns 0, because only Linux names a port's listener.
func Listener(netip.AddrPort) uint64 { return 0 }

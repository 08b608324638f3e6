//go:build !linux

package network

import (
	"errors"
	"net/netip"
	"syscall"
)

// delayAck does nothing, so programs see the connections.
func delayAck(_, _ string, _ syscall.RawConn) error { return nil }

// findSocket fails, because only Linux has sock_diag.
func findSocket(_, _ netip.AddrPort) (socket, error) { return socket{}, errors.ErrUnsupported }

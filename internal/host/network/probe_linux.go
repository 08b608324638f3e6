package network

import (
	"encoding/binary"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// delayAck has the kernel hold back the last packet of the handshake, for up to 200 ms.
func delayAck(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 0) // the dial works without it
	})
}

// Listener returns the kernel's number for the socket of this host that would accept a TCP connection to
// an address, or 0 if it names none. Each new socket has a new number. See sock_diag(7).
func Listener(at netip.AddrPort) uint64 {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0
	}
	defer unix.Close(fd)
	// An nlmsghdr of 16 bytes, and then an inet_diag_req_v2.
	message := make([]byte, 72)
	binary.NativeEndian.PutUint32(message, uint32(len(message)))
	binary.NativeEndian.PutUint16(message[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST)
	message[16] = unix.AF_INET6
	if at.Addr().Is4() {
		message[16] = unix.AF_INET
	}
	message[17] = unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(message[24:], at.Port())
	copy(message[28:], at.Addr().AsSlice())
	binary.NativeEndian.PutUint64(message[64:], ^uint64(0)) // any cookie
	if _, err := unix.Write(fd, message); err != nil {
		return 0
	}
	// The kernel has answered by now, with an inet_diag_msg or an error.
	if _, err := unix.Read(fd, message); err != nil || binary.NativeEndian.Uint16(message[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return 0
	}
	return binary.NativeEndian.Uint64(message[60:]) // the socket's cookie
}

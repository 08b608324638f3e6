package network

import (
	"encoding/binary"
	"errors"
	"fmt"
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

// findSocket asks the kernel for the TCP socket with these ends. If there is none, the kernel describes
// the listener at local. See sock_diag(7).
func findSocket(local, remote netip.AddrPort) (socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return socket{}, fmt.Errorf("open a socket of the family AF_NETLINK: %w", err)
	}
	defer unix.Close(fd)
	// An nlmsghdr of 16 bytes, and then an inet_diag_req_v2.
	const requestSize = 72
	message := make([]byte, 88)
	binary.NativeEndian.PutUint32(message, requestSize)
	binary.NativeEndian.PutUint16(message[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(message[6:], unix.NLM_F_REQUEST)
	message[16] = unix.AF_INET6
	if local.Addr().Is4() {
		message[16] = unix.AF_INET
	}
	message[17] = unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(message[24:], local.Port())
	binary.BigEndian.PutUint16(message[26:], remote.Port())
	copy(message[28:], local.Addr().AsSlice())
	copy(message[44:], remote.Addr().AsSlice())
	binary.NativeEndian.PutUint64(message[64:], ^uint64(0)) // any cookie
	if _, err := unix.Write(fd, message[:requestSize]); err != nil {
		return socket{}, err
	}
	// The kernel has answered by now, with an inet_diag_msg or an error.
	if _, err := unix.Read(fd, message); err != nil || binary.NativeEndian.Uint16(message[4:]) != unix.SOCK_DIAG_BY_FAMILY {
		return socket{}, errors.New("the kernel lists no such socket")
	}
	return socket{
		cookie:    binary.NativeEndian.Uint64(message[60:]),
		user:      int(binary.NativeEndian.Uint32(message[80:])),
		connected: message[17] != unix.BPF_TCP_LISTEN && binary.NativeEndian.Uint32(message[84:]) != 0, // its state and inode
	}, nil
}

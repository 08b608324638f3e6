package check

import (
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// dialToWrite is dial for a check that writes first. It does not wait for the connection: the first
// write does, and returns its error. That saves five system calls and a wake-up for each check.
func dialToWrite(ctx context.Context, target netip.AddrPort, deadline time.Time) (net.Conn, error) {
	if !target.Addr().Is4() {
		return dial(ctx, target, deadline)
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = syscall.Connect(fd, &syscall.SockaddrInet4{Addr: target.Addr().As4(), Port: int(target.Port())})
	if err != nil && err != syscall.EINPROGRESS {
		syscall.Close(fd)
		return nil, err
	}
	return socket{os.NewFile(uintptr(fd), "check")}, nil
}

// socket is a connection that does not know its addresses.
type socket struct{ *os.File }

func (socket) LocalAddr() net.Addr  { return &net.TCPAddr{} }
func (socket) RemoteAddr() net.Addr { return &net.TCPAddr{} }

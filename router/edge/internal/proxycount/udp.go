package proxycount

import (
	"context"
	"errors"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	maxLine       = 4 << 10 // the kernel cuts a longer datagram
	receiveBuffer = 4 << 20 // the kernel drops datagrams while it is full

	// gatherFor is how long datagrams may gather after the first. The kernel may grant a buffer for only a few hundred.
	gatherFor = 5 * time.Millisecond
)

// udpSocket receives datagrams in batches. A sender pays for waking the receiver, and Go's poller is woken
// for each datagram. So the poller does not know this socket.
type udpSocket int

func listenUDP(address string) (udpSocket, error) {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	udp := conn.(*net.UDPConn)
	_ = udp.SetReadBuffer(receiveBuffer) // a smaller one only loses lines sooner
	raw, err := udp.SyscallConn()
	if err != nil {
		return 0, err
	}
	var fd int
	failure := raw.Control(func(polled uintptr) { fd, err = unix.FcntlInt(polled, unix.F_DUPFD_CLOEXEC, 0) })
	return udpSocket(fd), errors.Join(failure, err)
}

func (s udpSocket) Close() error { return unix.Close(int(s)) }

// receive passes on each datagram until ctx ends, and then closes the socket.
func (s udpSocket) receive(ctx context.Context, handle func([]byte)) {
	defer s.Close()
	stopped := make(chan struct{})
	context.AfterFunc(ctx, func() {
		_ = unix.Shutdown(int(s), unix.SHUT_RD) // it ends Poll, although it reports that there is no connection
		close(stopped)
	})
	buffer := make([]byte, maxLine)
	for ctx.Err() == nil {
		n, err := unix.Read(int(s), buffer)
		if err == nil {
			handle(buffer[:n])
			continue
		}
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(s), Events: unix.POLLIN}}, -1) // after a signal, Read finds nothing
		_ = backoff.Wait(ctx, gatherFor)
	}
	<-stopped
}

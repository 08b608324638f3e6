package gossip

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"syscall"
	"time"
	"unsafe"

	"github.com/prometheus/client_golang/prometheus"
	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
	"golang.org/x/time/rate"
)

// port is this node's UDP port and QUIC on it.
type port struct {
	socket   net.PacketConn
	quic     *quicgo.Transport
	listener *quicgo.Listener
}

func (p *port) close() error {
	err := errors.Join(p.listener.Close(), p.quic.Close())
	if closed := p.socket.Close(); !errors.Is(closed, net.ErrClosed) {
		err = errors.Join(err, closed)
	}
	if err != nil {
		return fmt.Errorf("mesh: close: %w", err)
	}
	return nil
}

// sharedSocket lets QUIC and this package use one socket. It passes received packets of this
// package to receive, and hides errors of sending from QUIC. If this host refuses to send a
// packet, for example while a firewall is reloaded or an interface is down, the packet counts
// as lost and QUIC sends its content again. QUIC would otherwise close the connection.
type sharedSocket struct {
	receive func([]byte)
	unsent  prometheus.Counter
	log     *slog.Logger
	limit   rate.Sometimes // of log lines
}

// filter returns err if QUIC has to see it, and nil otherwise.
func (s *sharedSocket) filter(err error) error {
	switch {
	case err == nil, errors.Is(err, net.ErrClosed):
		return err
	case errors.Is(err, unix.EMSGSIZE): // QUIC counts it as lost itself
		return err
	}
	s.unsent.Inc()
	s.limit.Do(func() {
		s.log.Warn("this host refused to send a UDP packet; check its firewall and routes", "err", err)
	})
	return nil
}

// shareSocket returns the socket as QUIC and sender use it.
func shareSocket(socket net.PacketConn, receive func([]byte), unsent prometheus.Counter, log *slog.Logger) net.PacketConn {
	s := &sharedSocket{receive: receive, unsent: unsent, log: log, limit: rate.Sometimes{First: 1, Interval: time.Minute}}
	if udp, ok := socket.(udpSocket); ok {
		if raw, err := newRawSocket(udp); err == nil {
			_, plain := udp.(*net.UDPConn)
			return udpConn{udp, s, raw, plain}
		}
	}
	return packetConn{socket, s}
}

// udpSocket has the methods of *net.UDPConn that QUIC uses.
type udpSocket interface {
	net.Conn
	quicgo.OOBCapablePacketConn
	SetWriteBuffer(int) error
}

// udpConn is a UDP socket that reads and writes packets in batches.
type udpConn struct {
	udpSocket
	shared *sharedSocket
	raw    *rawSocket
	plain  bool // if false, writes must not use raw: a network that delays or loses packets must see each one
}

// ReadBatch returns QUIC's packets. The encrypted packets of this package are processed
// here, in QUIC's goroutine.
func (c udpConn) ReadBatch(ms []ipv4.Message, flags int) (int, error) {
	for {
		n, err := c.raw.read(ms, flags)
		if err != nil {
			return n, err
		}
		kept := 0
		for i := range ms[:n] {
			from, to := &ms[i], &ms[kept]
			if b := from.Buffers[0][:from.N]; !isQUIC(b) {
				c.shared.receive(b)
				continue
			}
			if from != to {
				copy(to.Buffers[0], from.Buffers[0][:from.N])
				copy(to.OOB, from.OOB[:from.NN])
				to.N, to.NN, to.Flags, to.Addr = from.N, from.NN, from.Flags, from.Addr
			}
			kept++
		}
		if kept > 0 {
			return kept, nil
		}
	}
}

// isQUIC reports whether a packet belongs to QUIC, by its first byte.
func isQUIC(b []byte) bool { return len(b) > 0 && b[0]&0xc0 != 0 }

// WriteTo sends a packet of this package, or drops it if the send buffer is full. The method of the
// socket would wait for room, and so delay the packets to all other peers.
func (c udpConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if !c.plain {
		n, err := c.udpSocket.WriteTo(b, to)
		return n, c.shared.filter(err)
	}
	return len(b), c.shared.filter(c.raw.write(b, nil, to.(*net.UDPAddr)))
}

// WriteMsgUDP sends packets of QUIC. If the raw call fails, the method of the socket waits for room or
// reports the error.
func (c udpConn) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	if c.plain && c.raw.write(b, oob, to) == nil {
		return len(b), len(oob), nil
	}
	n, oobn, err = c.udpSocket.WriteMsgUDP(b, oob, to)
	if errors.Is(err, unix.EPERM) { // Linux may refuse a socket's first packet without reason: golang.org/issue/63322
		n, oobn, err = c.udpSocket.WriteMsgUDP(b, oob, to)
	}
	if errors.Is(err, unix.EIO) && isSegmented(oob) { // the interface does not support segmentation: QUIC then sends single packets
		return n, oobn, err
	}
	return n, oobn, c.shared.filter(err)
}

// isSegmented reports whether the control message asks Linux to split the data into
// packets.
func isSegmented(oob []byte) bool {
	const segment = 103 // UDP_SEGMENT
	messages, err := unix.ParseSocketControlMessage(oob)
	return err == nil && slices.ContainsFunc(messages, func(m unix.SocketControlMessage) bool {
		return m.Header.Level == unix.IPPROTO_UDP && m.Header.Type == segment
	})
}

type packetConn struct {
	net.PacketConn
	shared *sharedSocket
}

func (c packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := c.PacketConn.ReadFrom(b)
		if err != nil || isQUIC(b[:n]) {
			return n, from, err
		}
		c.shared.receive(b[:n])
	}
}

func (c packetConn) WriteTo(b []byte, to net.Addr) (int, error) {
	n, err := c.PacketConn.WriteTo(b, to)
	return n, c.shared.filter(err)
}

// WantBuffer is the buffer size that QUIC asks for: enough for a burst of all peers.
const WantBuffer = 7 << 20

// buffers returns the sizes of the socket's buffers, or zeros if the socket has none.
func (p *port) buffers() (receive, send int) {
	p.control(func(fd uintptr) {
		receive, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF)
		send, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF)
	})
	return receive, send
}

// drops returns how many packets the socket has dropped since it was opened.
func (p *port) drops() uint32 {
	var info [unix.SK_MEMINFO_VARS]uint32
	p.control(func(fd uintptr) {
		size := uint32(unsafe.Sizeof(info))
		_, _, _ = unix.Syscall6(unix.SYS_GETSOCKOPT, fd, unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	})
	return info[unix.SK_MEMINFO_DROPS]
}

// control calls do with the socket's descriptor, if it has one and is open.
func (p *port) control(do func(fd uintptr)) {
	if socket, ok := p.socket.(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(do)
		}
	}
}

// SmallBuffer returns the size of the receive buffer in bytes if it is below [WantBuffer] and
// has overflowed, or else zero. The default of most hosts suffices for a small cluster.
func (m *Mesh) SmallBuffer() int {
	receive, _ := m.port.buffers()
	if receive >= WantBuffer || m.port.drops() == 0 {
		return 0
	}
	return receive
}

package gossip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	links "github.com/firebreak-dev/firebreak/internal/dev/fault/link"
)

// inbox is how many packets wait at a socket. More are lost, as in the buffer of a
// real one.
const inbox = 4096

// maxPacket is what a socket can send at once: the UDP payload of an IPv6 packet
// of 1,280 bytes, which is the least that a path must carry.
const maxPacket = 1232

// memory is a network without real sockets, for synctest bubbles.
type memory struct {
	*links.Links
	delay func(packet []byte) time.Duration // added to that of the link; may be nil

	mu      sync.Mutex
	sockets map[string]*socket // by address
}

// socket is a net.PacketConn in memory. Packets over 1,232 bytes vanish.
type socket struct {
	net  *memory
	port *links.Port
	addr *net.UDPAddr
	in   chan received
	done chan struct{} // closed by Close

	mu       sync.Mutex
	deadline time.Time
	moved    chan struct{} // closed when the deadline changes
}

type received struct {
	data []byte
	from net.Addr
}

// Listen opens a socket. Its address is also its name as a Node.
func (m *memory) Listen(addr netip.AddrPort) (net.PacketConn, error) {
	name := addr.String()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sockets[name] != nil {
		return nil, fmt.Errorf("listen on %s: address already in use", name)
	}
	m.Name(name, links.Node(name))
	s := &socket{
		net: m, port: m.Open(links.Node(name)), addr: net.UDPAddrFromAddrPort(addr),
		in: make(chan received, inbox), done: make(chan struct{}), moved: make(chan struct{}),
	}
	if m.sockets == nil {
		m.sockets = map[string]*socket{}
	}
	m.sockets[name] = s
	return s, nil
}

// WriteTo sends one packet. It returns no error for a packet that is lost.
func (s *socket) WriteTo(b []byte, to net.Addr) (int, error) {
	select {
	case <-s.done:
		return 0, net.ErrClosed
	default:
	}
	delay, arrives := s.port.Pass(to.String())
	if !arrives || len(b) > maxPacket {
		return len(b), nil
	}
	if s.net.delay != nil {
		delay += s.net.delay(b)
	}
	p := received{append([]byte(nil), b...), s.addr}
	arrive := func() {
		s.net.mu.Lock()
		receiver := s.net.sockets[to.String()]
		s.net.mu.Unlock()
		if receiver == nil {
			return
		}
		select {
		case receiver.in <- p:
		default: // full: lost
		}
	}
	if delay == 0 {
		arrive()
	} else {
		time.AfterFunc(delay, arrive)
	}
	return len(b), nil
}

// ReadFrom waits for one packet.
func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		s.mu.Lock()
		deadline, moved := s.deadline, s.moved
		s.mu.Unlock()
		var expired <-chan time.Time
		if !deadline.IsZero() {
			timer := time.NewTimer(time.Until(deadline))
			defer timer.Stop()
			expired = timer.C
		}
		select {
		case p := <-s.in:
			return copy(b, p.data), p.from, nil
		case <-s.done:
			return 0, nil, net.ErrClosed
		case <-expired:
			return 0, nil, os.ErrDeadlineExceeded
		case <-moved:
		}
	}
}

// Close frees the address.
func (s *socket) Close() error {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	if s.net.sockets[s.addr.String()] != s {
		return net.ErrClosed
	}
	delete(s.net.sockets, s.addr.String())
	close(s.done)
	return s.port.Close()
}

// LocalAddr is the socket's address.
func (s *socket) LocalAddr() net.Addr { return s.addr }

// SetReadDeadline bounds ReadFrom.
func (s *socket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = t
	close(s.moved)
	s.moved = make(chan struct{})
	return nil
}

// SetDeadline is SetReadDeadline: writing never waits.
func (s *socket) SetDeadline(t time.Time) error { return s.SetReadDeadline(t) }

// SetWriteDeadline does nothing: writing never waits.
func (s *socket) SetWriteDeadline(time.Time) error { return nil }

func TestPacketsTakeTheirTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &memory{Links: links.New(links.Config{Quality: func(_, _ links.Node) links.Quality { return links.Quality{Delay: 40 * time.Millisecond} }})}
		a, b := listenAt(t, n, "10.0.0.1:1"), listenAt(t, n, "10.0.0.2:1")
		start := time.Now()
		if _, err := a.WriteTo([]byte("hi"), b.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		buf := make([]byte, 10)
		k, from, err := b.ReadFrom(buf)
		if err != nil || string(buf[:k]) != "hi" || from.String() != "10.0.0.1:1" {
			t.Errorf("read %q from %v, %v", buf[:k], from, err)
		}
		if d := time.Since(start); d != 40*time.Millisecond {
			t.Errorf("took %v", d)
		}
	})
}

func TestReadsEndByDeadlineAndClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &memory{Links: links.New(links.Config{})}
		a := listenAt(t, n, "10.0.0.1:1")
		errs := make(chan error)
		read := func() { _, _, err := a.ReadFrom(make([]byte, 1)); errs <- err }
		go read()
		synctest.Wait()
		a.SetReadDeadline(time.Now().Add(time.Second))
		if err := <-errs; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read under a deadline: %v", err)
		}
		a.SetReadDeadline(time.Time{})
		go read()
		synctest.Wait()
		a.Close()
		if err := <-errs; !errors.Is(err, net.ErrClosed) {
			t.Errorf("read of a closed endpoint: %v", err)
		}
		listenAt(t, n, "10.0.0.1:1") // the address is free again
	})
}

func listenAt(t *testing.T, n *memory, addr string) net.PacketConn {
	t.Helper()
	c, err := n.Listen(netip.MustParseAddrPort(addr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

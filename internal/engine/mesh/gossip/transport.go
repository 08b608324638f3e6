package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// All nodes have the same nominal address in memberlist, which addresses them by name.
// Their real address is in their metadata. If a node comes back at another address, only
// its metadata changes and memberlist accepts it at once; with a changed address it would
// wait until the old one counts as dead. The prefix is the discard prefix of RFC 6666.
const (
	nominalIP   = "100::1"
	nominalPort = 1
)

// memberInbox has the packets and streams of peers that memberlist has not taken yet. Safe
// for concurrent use.
type memberInbox struct {
	packets chan *memberlist.Packet // when it is full, packets are dropped and counted
	streams chan net.Conn
	from    *net.UDPAddr // the nominal address
	closed  chan struct{}
	close   func() // closes closed, once
	metrics *metrics
}

func newMemberInbox(m *metrics) *memberInbox {
	closed := make(chan struct{})
	return &memberInbox{
		packets: make(chan *memberlist.Packet, packetInbox),
		streams: make(chan net.Conn),
		from:    &net.UDPAddr{IP: net.ParseIP(nominalIP), Port: nominalPort},
		closed:  closed,
		close:   sync.OnceFunc(func() { close(closed) }),
		metrics: m,
	}
}

func (i *memberInbox) putPacket(b []byte) {
	i.metrics.packetsIn.Inc()
	select {
	case i.packets <- &memberlist.Packet{Buf: b, From: i.from, Timestamp: time.Now()}:
	default:
		i.metrics.packetsDropped.WithLabelValues("inbox").Inc()
	}
}

// putStream waits until memberlist takes the stream, or aborts it.
func (i *memberInbox) putStream(c *streamConn) {
	select {
	case i.streams <- c:
	case <-i.closed:
		abort(c.Stream)
	case <-c.link.done():
		abort(c.Stream)
	}
}

// transport carries memberlist's packets and streams over the links. It never dials.
type transport struct {
	peers   *peerTable
	sender  *sender
	inbox   *memberInbox
	metrics *metrics
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// FinalAdvertiseAddr returns the nominal address.
func (t *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.inbox.from.IP, t.inbox.from.Port, nil
}

// WriteToAddress sends a packet to a node.
func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	now := time.Now()
	l := t.peers.linkOf(record.Node(a.Name))
	if l == nil {
		t.metrics.packetsDropped.WithLabelValues("no_peer").Inc()
		if t.peers.awaitsFirstDial(record.Node(a.Name)) {
			return now, fmt.Errorf("not connected to %q yet", a.Name) // memberlist does not count a failed send as a failed probe
		}
		return now, nil
	}
	if !isReply(b) && !t.peers.overload.allow() {
		t.metrics.packetsDropped.WithLabelValues("overload").Inc()
		return now, errOverloaded
	}
	if 2+len(b) > maxSealed {
		t.metrics.packetsDropped.WithLabelValues("too_large").Inc()
		return now, nil
	}
	t.sender.sendPacket(l, mesh.Flow{Class: classMembership}, b)
	return now, nil
}

var errOverloaded = errors.New("this node is overloaded")

// isReply reports whether a packet of memberlist begins with the reply to a probe. The peer that waits for
// it would suspect this node if it did not come.
func isReply(b []byte) bool {
	const ack, compound, nack, checksum = 2, 7, 11, 12 // types of messages in memberlist's protocol
	if len(b) > 5 && b[0] == checksum {
		b = b[5:]
	}
	if len(b) > 1 && b[0] == compound {
		b = b[min(len(b), 2+2*int(b[1])):] // the number of parts, and their lengths
	}
	return len(b) > 0 && (b[0] == ack || b[0] == nack)
}

// WriteTo is not used: memberlist calls WriteToAddress.
func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// PacketCh returns the received packets.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.inbox.packets }

// DialAddressTimeout opens a stream to a connected node.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	l := t.peers.linkOf(record.Node(a.Name))
	if l == nil {
		return nil, fmt.Errorf("no connection to %q", a.Name)
	}
	ctx, cancel := context.WithTimeout(l.conn.Context(), timeout)
	defer cancel()
	s, err := l.conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := s.Write([]byte{kindMembership}); err != nil {
		return nil, err
	}
	return &streamConn{s, l}, nil
}

// DialTimeout is not used: memberlist calls DialAddressTimeout.
func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return t.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// StreamCh returns the streams that peers opened.
func (t *transport) StreamCh() <-chan net.Conn { return t.inbox.streams }

// Shutdown makes the transport discard streams that still arrive.
func (t *transport) Shutdown() error {
	t.inbox.close()
	return nil
}

// streamConn is a QUIC stream as a net.Conn.
type streamConn struct {
	*quicgo.Stream
	link *link
}

func (c *streamConn) LocalAddr() net.Addr  { return c.link.conn.LocalAddr() }
func (c *streamConn) RemoteAddr() net.Addr { return c.link.conn.RemoteAddr() }

// Close closes both directions; written data still arrives.
func (c *streamConn) Close() error {
	c.CancelRead(0)
	return c.Stream.Close()
}

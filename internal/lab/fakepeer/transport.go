package fakepeer

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// inboxSize limits the membership packets that wait for a peer. Further ones are lost, as on a network.
const inboxSize = 512

// largestProbe is the size in bytes above which a membership packet carries news about a node.
const largestProbe = 120

// memberTransport carries the membership packets between fake peers in memory. Those of the real node
// take the mesh's links.
type memberTransport struct {
	memberlist.NodeAwareTransport
	region *Region
	inbox  chan *memberlist.Packet
}

// WriteToAddress implements [memberlist.NodeAwareTransport].
func (t *memberTransport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to := t.region.byName[record.Node(a.Name)]
	if to == nil {
		return t.NodeAwareTransport.WriteToAddress(b, a)
	}
	now := time.Now()
	if len(b) > largestProbe {
		t.region.lastRumour.Store(now.UnixNano())
	}
	ip, port, err := t.FinalAdvertiseAddr("", 0)
	select {
	case to.members.inbox <- &memberlist.Packet{Buf: bytes.Clone(b), From: &net.UDPAddr{IP: ip, Port: port}, Timestamp: now}:
	default:
	}
	return now, err
}

// PacketCh implements [memberlist.Transport].
func (t *memberTransport) PacketCh() <-chan *memberlist.Packet { return t.inbox }

// forward moves the packets of the mesh's links to the inbox, until ctx ends.
func (t *memberTransport) forward(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case packet := <-t.NodeAwareTransport.PacketCh():
			select {
			case t.inbox <- packet:
			default:
			}
		}
	}
}

// Traffic is what the real node has received and sent, together. Bytes include the headers of IPv4 and UDP.
type Traffic struct{ Packets, Bytes uint64 }

type trafficCounter struct{ packets, bytes atomic.Uint64 }

func (c *trafficCounter) add(payload int) {
	const headers = 28
	c.packets.Add(1)
	c.bytes.Add(uint64(payload + headers))
}

func (c *trafficCounter) read() Traffic { return Traffic{c.packets.Load(), c.bytes.Load()} }

// countingSocket counts the packets from and to the real node. It hides the socket's calls for batches, so
// that it sees each packet.
type countingSocket struct {
	net.PacketConn
	buffers
	real    netip.AddrPort
	counter *trafficCounter
}

// buffers has the methods with which QUIC enlarges the buffers of a socket.
type buffers interface {
	SetReadBuffer(int) error
	SetWriteBuffer(int) error
}

// ReadFrom implements [net.PacketConn].
func (s countingSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := s.PacketConn.ReadFrom(b)
	s.count(from, n)
	return n, from, err
}

// WriteTo implements [net.PacketConn].
func (s countingSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.count(to, len(b))
	return s.PacketConn.WriteTo(b, to)
}

func (s countingSocket) count(other net.Addr, payload int) {
	if udp, ok := other.(*net.UDPAddr); ok && udp.Port == int(s.real.Port()) {
		s.counter.add(payload)
	}
}

package link

import (
	"bytes"
	"net"
	"sync"
	"time"
)

// maxFlying bounds the packets on their way over one link. What is sent beyond
// is lost, as in a router's queue.
const maxFlying = 4096

// packets is a UDP port that may lose packets or send them later. It has all other methods of
// *net.UDPConn, which QUIC uses to be fast. One call may send several packets of QUIC: they are
// lost or late together.
type packets struct {
	*net.UDPConn
	port *Port

	mu     sync.Mutex
	queues map[string]*queue // by address
}

func (c *packets) Close() error {
	c.port.drop(c)
	return c.UDPConn.Close()
}

// WriteTo sends one packet.
func (c *packets) WriteTo(b []byte, addr net.Addr) (int, error) {
	n, _, err := c.WriteMsgUDP(b, nil, addr.(*net.UDPAddr))
	return n, err
}

// WriteMsgUDP sends packets.
func (c *packets) WriteMsgUDP(b, oob []byte, addr *net.UDPAddr) (n, oobn int, err error) {
	if c.port.routes.perfect.Load() {
		return c.UDPConn.WriteMsgUDP(b, oob, addr)
	}
	to := addr.String()
	delay, arrives := c.port.routes.pass(to)
	switch {
	case !arrives:
		return len(b), len(oob), nil
	case delay == 0:
		return c.UDPConn.WriteMsgUDP(b, oob, addr)
	}
	q := c.queue(to)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.held) >= maxFlying {
		return len(b), len(oob), nil
	}
	b, oob = bytes.Clone(b), bytes.Clone(oob)
	q.add(late{due: time.Now().Add(delay), send: func() error {
		_, _, _ = c.UDPConn.WriteMsgUDP(b, oob, addr) // a packet may get lost
		return nil
	}})
	return len(b), len(oob), nil
}

func (c *packets) queue(to string) *queue {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queues[to] == nil {
		c.queues[to] = newQueue()
	}
	return c.queues[to]
}

package link

import (
	"bytes"
	"net"
	"sync"
	"time"
)

const (
	maxBuffered = 1 << 20                // bytes that a connection takes before a Write waits
	retransmit  = 200 * time.Millisecond // what a lost segment costs
)

// stream is one end of a TCP connection. What is written is held until it is due.
type stream struct {
	net.Conn
	port *Port
	to   string // the address by which the other end is known

	*queue
	closed chan struct{}
	once   sync.Once
}

func newStream(conn net.Conn, p *Port, to string) *stream {
	return &stream{Conn: conn, port: p, to: to, queue: newQueue(), closed: make(chan struct{})}
}

func (s *stream) Close() error {
	s.once.Do(func() { close(s.closed) })
	s.fail(net.ErrClosed)
	s.port.drop(s)
	return s.Conn.Close()
}

// Write sends b, or holds it if the link is not perfect. It waits while too much is held.
func (s *stream) Write(b []byte) (int, error) {
	s.mu.Lock()
	for s.err == nil && s.size >= maxBuffered {
		s.sent.Wait()
	}
	if s.err != nil {
		defer s.mu.Unlock()
		return 0, s.err
	}
	q, chance, _, found := Quality{}, (*source)(nil), (<-chan struct{})(nil), false
	if !s.port.routes.perfect.Load() {
		q, chance, _, found = s.port.routes.find(s.to)
	}
	if len(s.held) == 0 && q == (Quality{}) {
		s.mu.Unlock()
		return s.Conn.Write(b)
	}
	defer s.mu.Unlock()
	due := time.Now().Add(q.Delay)
	if found && chance.hit(q.Loss) {
		due = due.Add(retransmit)
	}
	held := bytes.Clone(b)
	s.add(late{due: due, size: len(b), send: func() error { return s.send(held) }})
	return len(b), nil
}

// send waits while the link is cut.
func (s *stream) send(b []byte) error {
	for {
		q, _, changed, found := s.port.routes.find(s.to)
		if !found || !q.Cut {
			_, err := s.Conn.Write(b)
			return err
		}
		select {
		case <-changed:
		case <-s.closed:
			return net.ErrClosed
		}
	}
}

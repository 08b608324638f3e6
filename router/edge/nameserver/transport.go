package nameserver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

const (
	maxQuestion    = 4096    // bytes; a question has one name of at most 255
	readBuffer     = 1 << 20 // bytes of datagrams that wait in the kernel
	maxWaiting     = 1024    // datagrams that wait for the first answer about their app; further ones get SERVFAIL
	maxDeferred    = 4096    // datagrams that wait for a part of a snapshot; further ones get SERVFAIL
	maxDeferredOne = 1024    // the same for one app
	batchSize      = 32      // datagrams of one system call
	tcpTimeout     = 10 * time.Second
	acceptPause    = 100 * time.Millisecond // after an error, such as too many open files
)

// serveUDP answers datagrams in one goroutine, as many with one system call as have come. Only
// questions that have to wait, or to read all machines of a large app, get another goroutine.
// A dns.Server would start one for each datagram, without a limit, and take more CPU time for an answer.
func (s *Server) serveUDP(ctx context.Context) error {
	var waiting, deferred errgroup.Group
	waiting.SetLimit(maxWaiting)
	deferred.SetLimit(maxDeferred)
	defer func() { _ = errors.Join(waiting.Wait(), deferred.Wait()) }() // they return no errors
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	conn := ipv4.NewPacketConn(s.udp) // its batches work for IPv6 too
	in, out := newBatch(maxQuestion+1), newBatch(dns.MinMsgSize)
	x, buffer := &exchange{}, make([]byte, dns.MaxMsgSize)
	for {
		n, err := conn.ReadBatch(in, 0)
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("read DNS queries: %w", err)
		}
		replies := 0
		for _, m := range in[:n] {
			from, _ := m.Addr.(*net.UDPAddr)
			if from == nil || !s.begin(x, m.Buffers[0][:m.N], source{from.AddrPort().Addr(), false}) {
				continue
			}
			if s.names.waits(x) && s.answerLater(ctx, &waiting, x, from, s.awaitAnswer) {
				x = &exchange{}
				continue
			}
			s.names.answer(noWait, x)
			if x.deferredTo != nil && s.buildLater(noWait, &deferred, x, from) {
				x = &exchange{}
				continue
			}
			out[replies].Addr, out[replies].Buffers[0] = from, append(out[replies].Buffers[0][:0], s.finish(x, buffer)...)
			replies++
		}
		for rest := out[:replies]; len(rest) > 0; {
			sent, _ := conn.WriteBatch(rest, 0)
			rest = rest[max(1, sent):] // a reply that cannot be sent is dropped: its client asks again
		}
	}
}

func newBatch(bytes int) []ipv4.Message {
	batch := make([]ipv4.Message, batchSize)
	for i := range batch {
		batch[i].Buffers = [][]byte{make([]byte, bytes)}
	}
	return batch
}

// answerLater hands an exchange over to a goroutine. If too many wait, it fails the exchange
// and returns false.
func (s *Server) answerLater(ctx context.Context, waiting *errgroup.Group, x *exchange, to *net.UDPAddr, answer func(context.Context, *exchange)) bool {
	started := waiting.TryGo(func() error {
		answer(ctx, x)
		_, _ = s.udp.WriteToUDP(s.finish(x, nil), to) // the client asks again
		return nil
	})
	if !started {
		s.shed(x)
	}
	return started
}

// buildLater is answerLater for a deferred exchange. One app cannot take the places of all others.
func (s *Server) buildLater(noWait context.Context, deferred *errgroup.Group, x *exchange, to *net.UDPAddr) bool {
	app := x.deferredTo
	if app.waiting.Load() >= maxDeferredOne {
		s.shed(x)
		return false
	}
	app.waiting.Add(1)
	started := s.answerLater(noWait, deferred, x, to, func(noWait context.Context, x *exchange) {
		defer app.waiting.Add(-1)
		s.buildAnswer(noWait, x)
	})
	if !started {
		app.waiting.Add(-1)
	}
	return started
}

// shed fails an exchange for which no goroutine is left.
func (s *Server) shed(x *exchange) {
	s.metrics.limited.Inc()
	x.fail(dns.RcodeServerFailure)
}

func (s *Server) serveTCP(ctx context.Context) error {
	var conns errgroup.Group
	defer func() { _ = conns.Wait() }() // they return no errors
	for {
		conn, err := s.tcp.AcceptTCP()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || backoff.Wait(ctx, acceptPause) != nil {
				return nil
			}
			continue
		}
		client := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
		from := client.Addr()
		if !s.limits.connect(from) {
			s.metrics.limited.Inc()
			_ = conn.Close()
			continue
		}
		conns.Go(func() error {
			defer s.limits.disconnect(from)
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			for s.exchangeTCP(ctx, conn, client) == nil {
			}
			return nil
		})
	}
}

// exchangeTCP answers one question of a connection. An error ends the connection.
func (s *Server) exchangeTCP(ctx context.Context, conn net.Conn, from netip.AddrPort) error {
	if err := conn.SetDeadline(time.Now().Add(tcpTimeout)); err != nil {
		return err
	}
	var length uint16
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return err
	}
	in := make([]byte, min(length, maxQuestion+1))
	if _, err := io.ReadFull(conn, in); err != nil {
		return err
	}
	if _, err := io.CopyN(io.Discard, conn, int64(length)-int64(len(in))); err != nil {
		return err
	}
	x := &exchange{}
	if !s.begin(x, in, source{from.Addr(), true}) {
		return errors.New("the message is not a DNS query")
	}
	x.tcpPort = from.Port()
	s.awaitAnswer(ctx, x)
	out := s.finish(x, nil)
	if err := conn.SetDeadline(time.Now().Add(tcpTimeout)); err != nil {
		return err
	}
	_, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...))
	return err
}

func (s *Server) awaitAnswer(ctx context.Context, x *exchange) {
	ctx, cancel := context.WithTimeout(ctx, patience.NewApp)
	defer cancel()
	if !s.names.waits(x) {
		cancel()
	}
	s.names.answer(ctx, x)
	if x.deferredTo != nil {
		cancel()
		s.buildAnswer(ctx, x)
	}
}

// buildAnswer answers a deferred exchange, and builds the parts that it lacks. The exchanges of one app take
// turns, so they use one core at most, and no two build the same part.
func (s *Server) buildAnswer(noWait context.Context, x *exchange) {
	app := x.deferredTo
	app.building.Lock()
	defer app.building.Unlock()
	x.deferredTo = nil
	x.mayBuild = true
	s.names.answer(noWait, x)
}

// begin reads a question into x. It returns false if the message gets no reply.
func (s *Server) begin(x *exchange, message []byte, from source) bool {
	switch {
	case !x.read(message, from):
		s.metrics.ignored.Inc()
		return false
	case s.limits.allow(from, time.Now()):
	case from.tcp:
		s.metrics.limited.Inc()
		x.fail(dns.RcodeRefused)
	default: // the address may be forged, so its real owner is sent to TCP
		s.metrics.limited.Inc()
		x.fail(dns.RcodeSuccess)
		x.reply.Truncated, x.reply.Authoritative = true, true // without AA, glibc takes it for a failure of the server
	}
	return true
}

// finish returns the encoded reply, in buffer if that is large enough.
func (s *Server) finish(x *exchange, buffer []byte) []byte {
	out, err := x.pack(buffer)
	if err != nil {
		s.log.Error("cannot encode a DNS answer", "question", x.reply.Question, "err", err)
		x.reply = dns.Msg{MsgHdr: dns.MsgHdr{Id: x.reply.Id, Response: true, Rcode: dns.RcodeServerFailure}}
		out, _ = x.reply.PackBuffer(buffer) // a header alone always fits
	}
	if x.records.cut {
		s.metrics.truncated.Inc()
	}
	s.metrics.answers[x.reply.Rcode].Inc()
	return out
}

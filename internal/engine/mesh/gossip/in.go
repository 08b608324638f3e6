package gossip

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/crypto/chacha20poly1305"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// receiver reads what peers send, and passes it to the handler, the membership or the table
// of peers. Safe for concurrent use.
type receiver struct {
	// Set by Listen, then constant.
	self    *localNode
	peers   *peerTable
	members *memberInbox
	log     *slog.Logger
	metrics *metrics
	wg      *sync.WaitGroup // goroutines of links

	handler mesh.Handler // set by Run before any link exists
	links   sync.Map     // packetKey.id → the link whose packets it opens
}

// serve starts the goroutines that read from l. They end with the connection.
func (r *receiver) serve(ctx context.Context, l *link) {
	r.wg.Go(func() { r.acceptUni(ctx, l) })
	r.wg.Go(func() { r.acceptBidi(ctx, l) })
	r.wg.Go(func() { r.readControl(l) })
}

// addLink makes the receiver open the packets of a link, until removeLink is called.
func (r *receiver) addLink(l *link)    { r.links.Store(l.in.id, l) }
func (r *receiver) removeLink(l *link) { r.links.Delete(l.in.id) }

// receivePacket processes a packet that is not QUIC's.
func (r *receiver) receivePacket(b []byte) {
	if len(b) < sealedHead+chacha20poly1305.Overhead || b[0] != sealedKind {
		r.metrics.unknown.WithLabelValues("packet").Inc()
		return
	}
	found, _ := r.links.Load(binary.BigEndian.Uint64(b[1:]))
	l, ok := found.(*link)
	if !ok { // its connection has ended or is not established yet
		r.metrics.packetsDropped.WithLabelValues("no_peer").Inc()
		return
	}
	switch envelope, err := l.in.open(b); {
	case err == nil:
		r.deliver(l, envelope, false)
	case errors.Is(err, errReplayed):
		r.metrics.packetsDropped.WithLabelValues("replayed").Inc()
	case errors.Is(err, errKeyWorn):
		r.removeLink(l)
		r.wg.Go(func() { l.close(closeRotate, err.Error()) }) // it may wait, and this goroutine reads for all links
	default:
		r.metrics.unknown.WithLabelValues("packet").Inc()
	}
}

// deliver passes the frame in an envelope to its receiver. With wait set, it waits until
// the handler was told about the link.
func (r *receiver) deliver(l *link, envelope []byte, wait bool) {
	f, frame, err := openEnvelope(envelope)
	switch {
	case err != nil: // sent by a later version: skipped
		r.metrics.unknown.WithLabelValues("class").Inc()
		return
	case f.Class == classMembership:
		r.members.putPacket(frame)
		return
	}
	if wait {
		select {
		case <-l.announced:
		case <-l.done():
			return
		}
	}
	select {
	case <-l.announced:
	default: // the handler was not told about this peer yet
		r.metrics.packetsDropped.WithLabelValues("early").Inc()
		return
	}
	r.metrics.received[f.Class].add(frame)
	r.handler.Frame(*l.peer.Load(), f, frame)
}

// acceptUni accepts the peer's unidirectional streams. The connection's configuration
// limits their number.
func (r *receiver) acceptUni(ctx context.Context, l *link) {
	for {
		s, err := l.conn.AcceptUniStream(ctx)
		if err != nil {
			return
		}
		r.wg.Go(func() { r.readUni(ctx, l, s) })
	}
}

func (r *receiver) readUni(ctx context.Context, l *link, s *quicgo.ReceiveStream) {
	defer s.CancelRead(0)
	b := bufio.NewReaderSize(s, 16<<10)
	kind, err := b.ReadByte()
	if err != nil {
		return
	}
	switch kind {
	case kindFrames:
		err = r.readFrames(ctx, l, b)
	default:
		r.metrics.unknown.WithLabelValues("stream").Inc()
		return
	}
	if isProtocolError(err) {
		r.metrics.unknown.WithLabelValues("malformed").Inc()
		r.log.Warn("closing the connection to a peer that sent a malformed message", "peer", l.node, "err", err)
		l.close(closeMalformed, err.Error())
	}
}

// isProtocolError reports whether the peer sent invalid data, as opposed to the stream or
// connection having ended.
func isProtocolError(err error) bool {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) {
		return false
	}
	_, reset := errors.AsType[*quicgo.StreamError](err)
	return !reset && !errors.Is(err, errClosed)
}

// readFrames delivers the frames of one stream in order.
func (r *receiver) readFrames(ctx context.Context, l *link, b *bufio.Reader) error {
	for {
		envelope, err := readFrame(b, maxEnvelope)
		if err != nil {
			return closedError(ctx, err)
		}
		r.deliver(l, envelope, true)
	}
}

var errClosed = errors.New("connection closed")

// closedError returns errClosed if a read failed because the connection ended, and err
// otherwise. The connection's context may end a little later. The reason is logged when the
// link is removed.
func closedError(ctx context.Context, err error) error {
	_, closed := errors.AsType[*quicgo.ApplicationError](err) // by either end
	_, silent := errors.AsType[*quicgo.IdleTimeoutError](err)
	if closed || silent || ctx.Err() != nil {
		return errClosed
	}
	return err
}

// acceptBidi accepts the peer's bidirectional streams.
func (r *receiver) acceptBidi(ctx context.Context, l *link) {
	for {
		s, err := l.conn.AcceptStream(ctx)
		if err != nil {
			return
		}
		r.wg.Go(func() { r.readBidi(ctx, l, s) })
	}
}

func (r *receiver) readBidi(ctx context.Context, l *link, s *quicgo.Stream) {
	_ = s.SetReadDeadline(time.Now().Add(answerTime)) // for a stream without any data; it never fails
	var kind [1]byte
	if _, err := io.ReadFull(s, kind[:]); err != nil {
		abort(s)
		return
	}
	switch kind[0] {
	case kindAsk:
		r.answerAll(ctx, l, s)
	case kindPing:
		r.pong(s)
		s.CancelRead(0)
	case kindMembership:
		_ = s.SetReadDeadline(time.Time{})
		r.members.putStream(&streamConn{s, l})
	default:
		r.metrics.unknown.WithLabelValues("stream").Inc()
		abort(s)
	}
}

func abort(s *quicgo.Stream) {
	s.CancelRead(0)
	s.CancelWrite(0)
}

// readControl reads the peer's control frames.
func (r *receiver) readControl(l *link) {
	for {
		b, err := readFrame(l.reader, maxControl)
		if err != nil || len(b) == 0 {
			l.close(closeMalformed, "the control stream was closed")
			return
		}
		switch kind, body := b[0], b[1:]; kind {
		case controlHello:
			about, odd, refused := decodeHello(r.self.cluster, body)
			if refused == nil && about.node != l.node {
				refused = &RefusedError{Code: closeName, Reason: "the peer changed its node name on an open connection"}
			}
			if refused != nil {
				l.close(refused.Code, refused.Reason)
				return
			}
			if odd {
				r.metrics.unknown.WithLabelValues("field").Inc()
			}
			r.peers.updateInfo(l, about)
		case controlLeaving:
			if s := mesh.Restarting; len(body) > 0 {
				if mesh.State(body[0]) == mesh.Draining {
					s = mesh.Draining
				}
				r.peers.recordLeave(l.node, l.info.Load().incarnation, s)
			}
		case controlVersion:
			r.peers.recordVersion(l, readVersion(body))
		default:
			r.metrics.unknown.WithLabelValues("control").Inc()
		}
	}
}

// pong answers a ping with this node's incarnation.
func (r *receiver) pong(s *quicgo.Stream) {
	w := r.self.info.Load().incarnation
	b := binary.BigEndian.AppendUint64(nil, w.boot)
	_, _ = s.Write(binary.BigEndian.AppendUint64(b, w.bits)) // an error means that the peer is gone
	_ = s.Close()
}

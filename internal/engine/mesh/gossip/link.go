package gossip

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// link is an established connection: both hellos were exchanged. Its goroutines end with
// the connection.
type link struct {
	// Set at the handshake, then constant.
	conn          *quicgo.Conn
	control       *quicgo.Stream
	reader        *bufio.Reader // of control
	node          record.Node
	dialed        bool // by this node
	since         time.Time
	announced     chan struct{} // closed once the handler was told about this link
	isAnnounced   bool          // announced is closed; used by notifyChanges only
	out, in       *packetKey
	packetBytes   *rate.Limiter // of frames that are sent as packets
	queue         sendQueue
	controlFrames chan []byte     // control frames to send
	idleStreams   chan *askStream // streams that can be reused for questions

	info      atomic.Pointer[nodeInfo]  // the peer's latest data about itself
	peer      atomic.Pointer[mesh.Peer] // the same, for the handler
	answering atomic.Int32

	// Used by maintainer.run only.
	rotateAt time.Time // when to close the link for a new certificate; zero for never

	// Guarded by peerTable.mu.
	verifying         bool      // a ping by maintainer.verify is in progress
	unresponsiveSince time.Time // when the peer did not answer a ping; set if this is the peer's unresponsive link
}

func newLink(conn *quicgo.Conn, control *quicgo.Stream, r *bufio.Reader, about nodeInfo, dialed bool) (*link, error) {
	l := &link{
		conn: conn, control: control, reader: r, node: about.node, dialed: dialed, since: time.Now(),
		announced: make(chan struct{}), controlFrames: make(chan []byte, 4), idleStreams: make(chan *askStream, maxIdleStreams),
		packetBytes: rate.NewLimiter(packetRate, packetBurst), queue: sendQueue{ready: make(chan struct{}, 1)},
	}
	l.setInfo(about)
	var err error
	l.out, l.in, err = packetKeys(conn, dialed)
	return l, err
}

func (l *link) setInfo(about nodeInfo) {
	l.info.Store(&about)
	l.peer.Store(new(about.peer(mesh.Alive)))
}

// done returns a channel that is closed when the connection ends.
func (l *link) done() <-chan struct{} { return l.conn.Context().Done() }

func (l *link) alive() bool { return l.conn.Context().Err() == nil }

// sendControl sends a control frame. The frame is dropped if the peer does not read its control stream.
func (l *link) sendControl(kind byte, body []byte) {
	select {
	case l.controlFrames <- append([]byte{kind}, body...):
	default:
	}
}

// close closes the connection. The peer logs the reason.
func (l *link) close(code quicgo.ApplicationErrorCode, reason string) { hangUp(l.conn, code, reason) }

// maxReason limits the reason in bytes, so that it fits into the single packet that closes
// a connection. With a longer one the peer would not learn that the connection ended.
const maxReason = 512

func hangUp(conn *quicgo.Conn, code quicgo.ApplicationErrorCode, reason string) {
	reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
	_ = conn.CloseWithError(code, reason) // it always returns nil
}

// closeReason returns the metric label for the end of a connection.
func closeReason(err error) string {
	if app, ok := errors.AsType[*quicgo.ApplicationError](err); ok {
		return codeName(app.ErrorCode)
	}
	if _, ok := errors.AsType[*quicgo.IdleTimeoutError](err); ok {
		return "idle"
	}
	if _, ok := errors.AsType[*quicgo.StatelessResetError](err); ok {
		return "crashed" // another process answers at the peer's address
	}
	return "transport"
}

// ping asks for the incarnation of the process at the other end.
func (l *link) ping(ctx context.Context) (incarnation, error) {
	s, err := l.conn.OpenStreamSync(ctx)
	if err != nil {
		return incarnation{}, err
	}
	defer s.CancelRead(0)
	stop := context.AfterFunc(ctx, func() { s.CancelRead(0); s.CancelWrite(0) })
	defer stop()
	if _, err := s.Write([]byte{kindPing}); err != nil {
		return incarnation{}, err
	}
	_ = s.Close() // fails if the peer has answered by now and reads no more
	var b [16]byte
	if _, err := io.ReadFull(s, b[:]); err != nil {
		return incarnation{}, err
	}
	return incarnation{binary.BigEndian.Uint64(b[:8]), binary.BigEndian.Uint64(b[8:])}, nil
}

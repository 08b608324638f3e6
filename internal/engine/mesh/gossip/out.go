package gossip

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// Send implements [mesh.Mesh].
func (m *Mesh) Send(to record.Node, f mesh.Flow, frame []byte) error {
	if err := checkFlow(f); err != nil {
		return fmt.Errorf("send to %s: %w", to, err)
	}
	if len(frame) > mesh.MaxFrame {
		return fmt.Errorf("send to %s: frame of %d bytes is over the limit of %d", to, len(frame), mesh.MaxFrame)
	}
	l := m.peers.usableLinkTo(to)
	if l == nil {
		m.metrics.dropped.WithLabelValues(f.Class.String(), "no_peer").Inc()
		return mesh.ErrNoPeer
	}
	return m.sender.send(l, f, frame)
}

// sender sends frames over links: small ones as packets, the others over a stream. Safe for
// concurrent use.
type sender struct {
	socket  net.PacketConn // sends packets
	metrics *metrics

	priority priority
}

// Packets are not acknowledged, so nothing slows them on a congested path. Beyond this rate the
// frames for a peer take the stream, which has QUIC's congestion control.
const (
	packetRate  = 128 << 10 // bytes a second
	packetBurst = 128 << 10
	packetCost  = 64 // bytes that a packet takes beside its frame, about
)

// send sends a frame as a packet or queues it.
func (s *sender) send(l *link, f mesh.Flow, frame []byte) error {
	// While larger frames are queued, a small one is queued behind them, because frames are
	// more useful in order.
	if 2+len(f.Shard)+len(frame) <= maxSealed && l.queue.empty() && l.packetBytes.AllowN(time.Now(), len(frame)+packetCost) {
		s.sendPacket(l, f, frame)
		s.metrics.sent[f.Class].add(frame)
		return nil
	}
	if !l.queue.put(queuedFrame{f, frame, time.Now()}) {
		s.metrics.dropped.WithLabelValues(f.Class.String(), "full").Inc()
		return mesh.ErrFull
	}
	return nil
}

// sendPacket sends a frame as one packet. The frame must fit.
func (s *sender) sendPacket(l *link, f mesh.Flow, frame []byte) {
	buffer := packetBuffers.Get().(*[maxDatagram]byte)
	defer packetBuffers.Put(buffer)
	b := append(appendEnvelope(buffer[:sealedHead], f), frame...)
	if to, ok := l.conn.RemoteAddr().(*net.UDPAddr); ok {
		_, _ = s.socket.WriteTo(l.out.seal(b), to) // packets may be lost
	}
}

// writeFrames writes the queued frames to the link's stream, and flushes when the queue is
// empty.
func (s *sender) writeFrames(ctx context.Context, l *link) {
	frames := l.queue.wait(ctx)
	if frames == nil {
		return
	}
	stream, err := l.conn.OpenUniStreamSync(ctx)
	if err != nil {
		return
	}
	w := bufio.NewWriterSize(stream, 32<<10) // about a congestion window on a LAN
	if err := w.WriteByte(kindFrames); err != nil {
		return
	}
	for ; frames != nil; frames = l.queue.wait(ctx) {
		for _, x := range frames {
			head := appendEnvelope(nil, x.flow)
			if _, err := w.Write(append(appendLength(nil, len(head)+len(x.frame)), head...)); err != nil {
				return
			}
			if err := s.priority.write(ctx, w, l, x); err != nil {
				return
			}
			l.queue.release(x)
			s.metrics.sent[x.flow.Class].add(x.frame)
		}
		if err := w.Flush(); err != nil {
			return
		}
	}
}

// sendQueue holds the frames that wait for a connection's stream, because they are too
// large for a packet. When it has queueFrames frames or queueBytes bytes, new frames are
// dropped and counted.
type sendQueue struct {
	ready chan struct{} // of size 1: there may be frames

	mu     sync.Mutex
	frames []queuedFrame
	count  int // queued or being written
	bytes  int
}

type queuedFrame struct {
	flow   mesh.Flow
	frame  []byte
	queued time.Time
}

// size returns the bytes that are queued or being written.
func (o *sendQueue) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
}

func (o *sendQueue) empty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.count == 0
}

func (o *sendQueue) put(x queuedFrame) bool {
	o.mu.Lock()
	fits := o.count < queueFrames && o.bytes+len(x.frame) <= queueBytes
	if fits {
		o.frames = append(o.frames, x)
		o.count++
		o.bytes += len(x.frame)
	}
	o.mu.Unlock()
	if fits {
		wakeup.Send(o.ready)
	}
	return fits
}

// wait waits for frames and returns all that are queued. It returns nil when ctx ends.
func (o *sendQueue) wait(ctx context.Context) []queuedFrame {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-o.ready:
		}
		o.mu.Lock()
		frames := o.frames
		o.frames = nil
		o.mu.Unlock()
		if len(frames) > 0 {
			return frames
		}
	}
}

// release must be called when a frame was written, to make room for another one.
func (o *sendQueue) release(x queuedFrame) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.count--
	o.bytes -= len(x.frame)
}

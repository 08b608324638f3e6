package gossip

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// The first byte of a stream is its kind. Streams of unknown kinds are cancelled and
// counted.
const (
	kindControl    byte = 0x01 // bidirectional, the first stream: frames with a type byte and a body
	kindAsk        byte = 0x02 // bidirectional: questions, each answered with a status and a body
	kindMembership byte = 0x03 // bidirectional: a memberlist stream
	kindPing       byte = 0x04 // bidirectional: no request; the answer is the peer's boot number and random bits

	kindFrames byte = 0x11 // unidirectional, long-lived: frames that are too large for a packet, in envelopes
)

// Types of control frames. Unknown ones are skipped and counted.
const (
	controlHello   byte = 1 // firebreak.cluster.v1.Hello
	controlLeaving byte = 2 // one byte: mesh.Restarting or mesh.Draining
	controlVersion byte = 3 // the version of the sender's program, as text
)

const (
	maxControl  = 4 << 10 // bytes of a control frame
	maxShard    = 63      // bytes of a shard's name
	maxEnvelope = mesh.MaxFrame + 2 + maxShard
	readAhead   = 64 << 10 // bytes that are allocated before the frame's data has arrived
)

var errTooLong = errors.New("frame is too large")

// appendFrame appends the length of body as an unsigned varint, and body.
func appendFrame(b, body []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(body))), body...)
}

func appendLength(b []byte, n int) []byte { return binary.AppendUvarint(b, uint64(n)) }

// readFrame reads one frame of at most limit bytes. It allocates memory as data arrives,
// not by the announced length. It returns io.EOF if the stream ends between frames, and
// io.ErrUnexpectedEOF if it ends within one.
func readFrame(r *bufio.Reader, limit int) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n > uint64(limit) {
		return nil, fmt.Errorf("frame of %d bytes (limit %d): %w", n, limit, errTooLong)
	}
	if n <= readAhead {
		b := make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, noEOF(err)
	}
	var buf bytes.Buffer
	buf.Grow(readAhead)
	if _, err := io.CopyN(&buf, r, int64(n)); err != nil {
		return nil, noEOF(err)
	}
	return buf.Bytes(), nil
}

func noEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// classMembership is the class of memberlist's packets.
const classMembership mesh.Class = 0

// appendEnvelope appends the header of a frame: its class, and the length and name of its
// shard.
func appendEnvelope(b []byte, f mesh.Flow) []byte {
	return append(append(b, byte(f.Class), byte(len(f.Shard))), f.Shard...)
}

// openEnvelope splits an envelope into the flow and the frame.
func openEnvelope(b []byte) (f mesh.Flow, frame []byte, err error) {
	if len(b) < 2 || len(b) < 2+int(b[1]) {
		return f, nil, io.ErrUnexpectedEOF
	}
	end := 2 + int(b[1])
	f = mesh.Flow{Class: mesh.Class(b[0]), Shard: string(b[2:end])}
	if f.Class != classMembership {
		err = checkFlow(f)
	}
	return f, b[end:], err
}

func checkFlow(f mesh.Flow) error {
	if f.Class != mesh.Push && f.Class != mesh.Sync {
		return fmt.Errorf("unknown frame class %d", byte(f.Class))
	}
	if len(f.Shard) > maxShard {
		return fmt.Errorf("database name of %d bytes is over the limit of %d", len(f.Shard), maxShard)
	}
	return nil
}

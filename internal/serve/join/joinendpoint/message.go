// Package joinendpoint is the one way in for a caller without a certificate. It shares the gRPC port of a
// global node. After the TLS handshake the caller sends one JoinRequest and gets one JoinResponse.
// Each is a length of four bytes, big endian, and a protobuf message.
package joinendpoint

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"google.golang.org/protobuf/proto"
)

// Limits of one call.
const (
	maxRequest  = 2 << 10
	maxResponse = 256 << 10
	sendTime    = 5 * time.Second  // for the caller to send its request
	answerTime  = 10 * time.Second // for the answer
)

func writeMessage(w io.Writer, m proto.Message) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

func readMessage(r io.Reader, m proto.Message, limit uint32) error {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n > limit {
		return fmt.Errorf("message of %d bytes is over the limit of %d", n, limit)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	return proto.Unmarshal(b, m)
}

package gossip

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	quicgo "github.com/quic-go/quic-go"
	"golang.org/x/crypto/chacha20poly1305"
)

// Small frames and memberlist's packets are sent as one UDP packet each, on the port of
// QUIC and encrypted with keys of the connection. They are not acknowledged: replication
// detects lost changesets itself and requests them.
//
// A packet has the byte sealedKind, 8 bytes that identify the connection and direction, 8
// bytes with its number, and the encrypted envelope of a frame.
const (
	sealedKind byte = 0x01 // in QUIC packets the bit 0x40 or 0x80 is set
	sealedHead      = 1 + 8 + 8

	// maxDatagram is a packet size that every path can carry: IPv6 requires an MTU of at
	// least 1,280 bytes.
	maxDatagram = 1200
	maxSealed   = maxDatagram - sealedHead - chacha20poly1305.Overhead // bytes of an envelope
)

const (
	// replayWindow is by how many numbers a packet may be overtaken. Beyond that it may be dropped.
	replayWindow = 256

	// maxForged is how many packets may fail to open before a key has to be replaced: the integrity
	// limit of ChaCha20-Poly1305 (RFC 9001, section 6.6).
	maxForged = 1 << 36
)

var (
	errReplayed = errors.New("packet is a duplicate, or too old to check for replay")
	errKeyWorn  = errors.New("too many packets failed authentication with the same key")
)

// packetKey encrypts and decrypts the packets of one direction of a connection. Safe for concurrent
// use.
type packetKey struct {
	id     uint64
	aead   cipher.AEAD
	sent   atomic.Uint64
	forged atomic.Uint64               // packets that failed to open
	opened [replayWindow]atomic.Uint64 // for each remainder, the highest number that was opened
}

// packetKeys derives the keys from the connection's TLS session, so that only its two ends
// have them.
func packetKeys(conn *quicgo.Conn, dialed bool) (out, in *packetKey, err error) {
	const size = 8 + chacha20poly1305.KeySize
	tls := conn.ConnectionState().TLS
	secret, err := tls.ExportKeyingMaterial("EXPORTER-firebreak-packets", nil, 2*size)
	if err != nil {
		return nil, nil, fmt.Errorf("derive packet keys: %w", err)
	}
	var keys [2]*packetKey
	for i := range keys {
		part := secret[i*size : (i+1)*size]
		aead, err := chacha20poly1305.New(part[8:])
		if err != nil {
			return nil, nil, fmt.Errorf("derive packet keys: %w", err)
		}
		keys[i] = &packetKey{id: binary.BigEndian.Uint64(part), aead: aead}
	}
	if dialed {
		return keys[0], keys[1], nil
	}
	return keys[1], keys[0], nil
}

func nonce(number uint64) (n [chacha20poly1305.NonceSize]byte) {
	binary.BigEndian.PutUint64(n[4:], number)
	return n
}

// seal encrypts the envelope that b has from sealedHead on, and returns the packet.
func (k *packetKey) seal(b []byte) []byte {
	number := k.sent.Add(1)
	b[0] = sealedKind
	binary.BigEndian.PutUint64(b[1:], k.id)
	binary.BigEndian.PutUint64(b[9:], number)
	n := nonce(number)
	return k.aead.Seal(b[:sealedHead], n[:], b[sealedHead:], b[:sealedHead])
}

// open decrypts a packet and returns its envelope. It opens each packet once at most.
func (k *packetKey) open(b []byte) ([]byte, error) {
	number := binary.BigEndian.Uint64(b[9:])
	slot := &k.opened[number%replayWindow]
	before := slot.Load()
	switch {
	case k.forged.Load() >= maxForged:
		return nil, errKeyWorn
	case number <= before:
		return nil, errReplayed
	}
	n := nonce(number)
	envelope, err := k.aead.Open(nil, n[:], b[sealedHead:], b[:sealedHead])
	if err != nil {
		k.forged.Add(1)
		return nil, err
	}
	if !slot.CompareAndSwap(before, number) {
		return nil, errReplayed
	}
	return envelope, nil
}

var packetBuffers = sync.Pool{New: func() any { return new([maxDatagram]byte) }}

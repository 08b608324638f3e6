package replication

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// Dictionary is sample data that makes small frames compress well. Sender and receiver need
// the same one. Each frame has the number of its dictionary, so a number is never used again
// for other bytes.
type Dictionary struct {
	Number uint32 // from 1
	Bytes  []byte
}

// Packing compresses frames. A packed frame is the byte kindPacked and a Zstandard frame
// (RFC 8878) without its magic number, which holds a frame of another kind.
//
// Pushes are compressed with the newest dictionary, and answers without one. So a node that
// lacks the dictionary can still read answers, and gets by sync what it could not read of the
// pushes. Safe for concurrent use.
type Packing struct {
	with    *zstd.Encoder // with the newest dictionary
	without *zstd.Encoder
	decoder *zstd.Decoder
}

// minPacked is the size in bytes from which on a frame is compressed.
const minPacked = 64

// packWindow is the Zstandard window size in bytes.
const packWindow = 256 << 10

var magic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// NewPacking returns a packing that can read frames of all these dictionaries, and writes with
// the last.
func NewPacking(dictionaries ...Dictionary) (*Packing, error) {
	encode := []zstd.EOption{
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false), zstd.WithSingleSegment(true),
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(packWindow), zstd.WithLowerEncoderMem(true),
	}
	decode := []zstd.DOption{
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxMemory(maxUnpacked), zstd.WithDecoderMaxWindow(MaxFrame),
	}
	p := &Packing{}
	var err error
	if p.without, err = zstd.NewWriter(nil, encode...); err != nil {
		return nil, fmt.Errorf("set up compression: %w", err)
	}
	for i, d := range dictionaries {
		if d.Number == 0 || len(d.Bytes) == 0 {
			return nil, fmt.Errorf("set up compression: dictionary %d is empty or has no number", d.Number)
		}
		decode = append(decode, zstd.WithDecoderDictRaw(d.Number, d.Bytes))
		if i == len(dictionaries)-1 {
			encode = append(encode, zstd.WithEncoderDictRaw(d.Number, d.Bytes))
		}
	}
	if p.with, err = zstd.NewWriter(nil, encode...); err != nil {
		return nil, fmt.Errorf("set up compression: %w", err)
	}
	if p.decoder, err = zstd.NewReader(nil, decode...); err != nil {
		return nil, fmt.Errorf("set up compression: %w", err)
	}
	return p, nil
}

// Push compresses a frame that goes to every peer. It returns the frame itself if that is
// smaller, or if p is nil.
func (p *Packing) Push(frame []byte) []byte {
	if p == nil {
		return frame
	}
	return pack(p.with, frame)
}

// Answer is Push for a frame that a peer asked for.
func (p *Packing) Answer(frame []byte) []byte {
	if p == nil {
		return frame
	}
	return pack(p.without, frame)
}

func pack(e *zstd.Encoder, frame []byte) []byte {
	if len(frame) < minPacked || len(frame) > maxUnpacked {
		return frame
	}
	out := e.EncodeAll(frame, make([]byte, 0, len(frame)))
	// The kind takes the place of the last byte of the magic number.
	out = out[len(magic)-1:]
	out[0] = kindPacked
	if len(out) >= len(frame) {
		return frame
	}
	return out
}

// errDictionary says that a newer program compressed a frame with a dictionary that this one
// lacks.
var errDictionary = fmt.Errorf("compressed with a dictionary that is %w", ErrUnknown)

// unpack returns the frame in a packed one. More than maxUnpacked bytes are an error.
func (p *Packing) unpack(frame []byte) ([]byte, error) {
	if p == nil {
		return nil, errDictionary
	}
	var h zstd.Header
	whole := append(append(make([]byte, 0, len(frame)+len(magic)-1), magic...), frame[1:]...)
	if err := h.Decode(whole); err != nil {
		return nil, fmt.Errorf("decompress frame: %w", err)
	}
	if h.Skippable || !h.HasFCS || h.FrameContentSize == 0 || h.FrameContentSize > maxUnpacked {
		return nil, fmt.Errorf("compressed frame declares an invalid size of %d bytes (limit %d)", h.FrameContentSize, maxUnpacked)
	}
	out, err := p.decoder.DecodeAll(whole, make([]byte, 0, h.FrameContentSize))
	switch {
	case errors.Is(err, zstd.ErrUnknownDictionary):
		return nil, errDictionary
	case err != nil:
		return nil, fmt.Errorf("decompress frame: %w", err)
	case out[0] == kindPacked:
		return nil, errors.New("compressed frame contains another compressed frame")
	}
	return out, nil
}

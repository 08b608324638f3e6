package position

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// Position is a position in the watch of one app in one region.
type Position struct {
	Region  fleet.Region
	App     fleet.App
	Gateway uint64 // GatewayHash of the gateway that issued Token
	Token   string // opaque bytes from the gateway; empty for none
}

// Limits in bytes. Longer tokens are not used.
const (
	MaxToken     = 256
	maxPositions = 3 << 20 // all positions that a client may send at once

	version = 1
	maxBody = 512
	sumSize = 4
)

// GatewayHash returns the hash that identifies a gateway in a position.
func GatewayHash(gateway fleet.Worker) uint64 { return xxh3.HashString(string(gateway)) }

// Usable reports whether a watch can resume from p.
func (p Position) Usable() bool { return p.Token != "" && len(p.Token) <= MaxToken }

// Append appends p if it is usable. Format: a version byte; the length of the body
// (varint); the body; and the low 4 bytes, big endian, of the XXH3 hash of all that. The
// body has region and app (varint length and bytes each), the gateway's hash (8 bytes, big
// endian) and the token.
func (p Position) Append(b []byte) []byte {
	if !p.Usable() {
		return b
	}
	body := make([]byte, 0, maxBody)
	body = binary.AppendUvarint(body, uint64(len(p.Region)))
	body = append(body, p.Region...)
	body = binary.AppendUvarint(body, uint64(len(p.App)))
	body = append(body, p.App...)
	body = binary.BigEndian.AppendUint64(body, p.Gateway)
	body = append(body, p.Token...)
	begin := len(b)
	b = slices.Grow(b, 1+2+len(body)+sumSize) // the length of a body takes two bytes at most
	b = append(b, version)
	b = binary.AppendUvarint(b, uint64(len(body)))
	b = append(b, body...)
	return binary.BigEndian.AppendUint32(b, uint32(xxh3.Hash(b[begin:])))
}

// ErrPosition means that bytes are not a valid position of this version.
var ErrPosition = errors.New("position refused")

// DecodeAll decodes the positions that a client sent, and returns the last one for each app
// and region. bad counts those that could not be read.
func DecodeAll(b []byte) (out []Position, bad int) {
	if len(b) > maxPositions {
		b, bad = b[:maxPositions], 1
	}
	type place struct {
		region fleet.Region
		app    fleet.App
	}
	at := map[place]int{}
	for len(b) > 0 {
		p, size, err := decode(b)
		if err != nil {
			bad++
		}
		if size == 0 {
			break // the length is unknown, so the rest cannot be read
		}
		b = b[size:]
		if err != nil {
			continue
		}
		if i, ok := at[place{p.Region, p.App}]; ok {
			out[i] = p
			continue
		}
		at[place{p.Region, p.App}] = len(out)
		out = append(out, p)
	}
	return out, bad
}

// Decode decodes the first position in b.
func Decode(b []byte) (Position, error) {
	if len(b) == 0 {
		return Position{}, ErrPosition
	}
	p, _, err := decode(b)
	return p, err
}

// decode decodes one position. size is its length, also if it is invalid, or 0 if the
// length cannot be read.
func decode(b []byte) (p Position, size int, err error) {
	n, width := binary.Uvarint(b[1:])
	if width <= 0 || n > maxBody || uint64(len(b)) < uint64(1+width+sumSize)+n {
		return Position{}, 0, fmt.Errorf("%w: invalid length", ErrPosition)
	}
	end := 1 + width + int(n)
	size = end + sumSize
	if b[0] != version {
		return Position{}, size, fmt.Errorf("%w: unknown version %d", ErrPosition, b[0])
	}
	if binary.BigEndian.Uint32(b[end:]) != uint32(xxh3.Hash(b[:end])) {
		return Position{}, size, fmt.Errorf("%w: wrong checksum", ErrPosition)
	}
	body := varint.Reader{Rest: b[1+width : end]}
	region := body.String()
	app := body.String()
	gateway := body.Uint64()
	if body.Err != nil || len(body.Rest) == 0 || len(body.Rest) > MaxToken {
		return Position{}, size, fmt.Errorf("%w: malformed body", ErrPosition)
	}
	p = Position{
		Region: fleet.Region(region), App: fleet.App(app),
		Gateway: gateway, Token: string(body.Rest),
	}
	return p, size, errors.Join(p.Region.Check(), p.App.Check())
}

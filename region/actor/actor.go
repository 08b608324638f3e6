// Package actor converts between the start of a node and an actor id, which Corrosion's
// clients use to name writers: a UUID, or 32 hex digits. An id contains a hash of the
// node's name and the boot number. With them a node distinguishes an actor that it does
// not know yet from one that cannot exist.
//
// This package is not a supported API: any release may change it.
package actor

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"uuid"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// ID identifies one start of a node: 4 bytes are a hash of the node's name, 5 the boot
// number, and the others a hash of the whole incarnation.
type ID uuid.UUID

// Of returns the id of an incarnation.
func Of(w record.Incarnation) ID {
	all := sha256.Sum256([]byte("firebreak actor\x00" + w.String()))
	id := ID(all[:16])
	node := nodePart(w.Node)
	copy(id[:4], node[:])
	id[6] = id[6]&0x0f | 0x40 // version and variant bits of a random UUID
	id[8] = id[8]&0x3f | 0x80
	id[9] = byte(w.Boot >> 32)
	binary.BigEndian.PutUint32(id[10:14], uint32(w.Boot))
	return id
}

func nodePart(n record.Node) [4]byte {
	sum := sha256.Sum256([]byte("firebreak node\x00" + string(n)))
	return [4]byte(sum[:4])
}

// String returns the id as 32 hex digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// IsOf reports whether id belongs to a start of node n.
func (id ID) IsOf(n record.Node) bool { return [4]byte(id[:4]) == nodePart(n) }

// Boot returns the boot number in the id.
func (id ID) Boot() uint64 {
	return uint64(id[9])<<32 | uint64(binary.BigEndian.Uint32(id[10:14]))
}

// Write names one changeset as ACTOR_ID:VERSION.
type Write struct {
	Actor   ID
	Version record.Sequence
}

// ParseWrite parses the result of String. It accepts every notation of a UUID for the
// id.
func ParseWrite(text string) (Write, error) {
	actor, version, _ := strings.Cut(text, ":")
	id, err := uuid.Parse(actor)
	v, err2 := strconv.ParseUint(version, 10, 63)
	if err != nil || err2 != nil || v == 0 {
		return Write{}, fmt.Errorf("%q: want ACTOR_ID:VERSION, from the response to a transaction", text)
	}
	return Write{ID(id), record.Sequence(v)}, nil
}

func (w Write) String() string { return fmt.Sprintf("%v:%d", w.Actor, w.Version) }

// UnknownError tells that an actor id belongs to no node of the region.
type UnknownError struct{ Actor ID }

func (e *UnknownError) Error() string {
	return fmt.Sprintf("actor %v is unknown: it does not belong to any node of this region", e.Actor)
}

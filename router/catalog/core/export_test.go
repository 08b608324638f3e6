package core

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/firebreak-dev/firebreak/internal/host/varint"
)

// Seal returns a file with the given body and a valid checksum.
func Seal(body []byte) []byte {
	b := varint.AppendString([]byte(magic), "test")
	b = binary.AppendVarint(b, 0)
	b = append(b, body...)
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b))
}

// DropLedgers makes the next change of each app build its endpoints anew.
func (c *Core) DropLedgers() {
	for _, a := range c.apps { // in any order
		a.chosen.ledger = nil
	}
}

// SealMarks returns a file of marks with the given body and a valid checksum.
func SealMarks(body []byte) []byte {
	b := append([]byte(marksMagic), body...)
	return binary.BigEndian.AppendUint64(b, xxh3.Hash(b))
}

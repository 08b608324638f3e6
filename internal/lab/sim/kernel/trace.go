package kernel

import (
	"hash/crc64"
	"strconv"
	"time"
)

// Trace is a checksum of what happened, in order. Its zero value is that of nothing.
type Trace uint64

var polynomial = crc64.MakeTable(crc64.ECMA)

// Note adds an event: its time, its name, and the bytes that it is about.
func (t *Trace) Note(at time.Duration, what string, b []byte) {
	head := append(strconv.AppendInt(make([]byte, 0, 128), int64(at), 10), ' ', '"')
	head = append(append(head, what...), '"', ' ')
	head = append(strconv.AppendInt(head, int64(len(b)), 10), ' ')
	*t = Trace(crc64.Update(crc64.Update(uint64(*t), polynomial, head), polynomial, b))
}

// Package packed holds a machine as its protobuf encoding. A router keeps every watched machine,
// and the encoding takes a fifth of the memory of the message, in one object without pointers.
//
// This package is not a supported API: any release may change it.
package packed

import (
	"fmt"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Machine is an encoded regionv1.Machine. Machines with the same content are equal.
type Machine string

// None stands for no machine.
const None Machine = ""

// Pack encodes m. It fails only if m has text that is not UTF-8, which no received message has.
func Pack(m *regionv1.Machine) (Machine, error) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		return None, fmt.Errorf("pack machine %q: %w", m.GetId(), err)
	}
	return Machine(unsafe.String(unsafe.SliceData(b), len(b))), nil // nothing else has b
}

// Unpack returns a new message, or nil for None and for bytes that Pack has not made.
func (m Machine) Unpack() *regionv1.Machine {
	out := &regionv1.Machine{}
	if m == None || proto.Unmarshal(m.bytes(), out) != nil {
		return nil
	}
	return out
}

// bytes returns the memory of m, which the caller must not change.
func (m Machine) bytes() []byte { return unsafe.Slice(unsafe.StringData(string(m)), len(m)) }

// The tags of the fields 1 and 2, with which the encoding begins.
const (
	workerTag = 1<<3 | 2
	idTag     = 2<<3 | 2
)

// Name returns the machine's worker and id without decoding the rest. They share m's memory.
func (m Machine) Name() (fleet.Worker, fleet.MachineID) {
	worker, rest := cutField(string(m), workerTag)
	id, _ := cutField(rest, idTag)
	return fleet.Worker(worker), fleet.MachineID(id)
}

// cutField returns the text at the start of s, if it has this tag. The length of a valid name
// takes one or two bytes.
func cutField(s string, tag byte) (value, rest string) {
	if len(s) < 3 || s[0] != tag {
		return "", s
	}
	start, size := 2, int(s[1])
	if size >= 0x80 {
		start, size = 3, size&0x7f|int(s[2])<<7
	}
	if start+size > len(s) {
		return "", ""
	}
	return s[start : start+size], s[start+size:]
}

// nextField returns the number and size of the first field of b. The size is negative if b is malformed.
func nextField(b []byte) (field protowire.Number, size int) {
	if len(b) >= 2 && b[0] < 0x80 && b[1] < 0x80 { // most fields have a short tag, and a short value or length
		field, kind := protowire.DecodeTag(uint64(b[0]))
		if kind == protowire.VarintType {
			return field, 2
		}
		if size = 2 + int(b[1]); kind == protowire.BytesType && size <= len(b) {
			return field, size
		}
	}
	field, _, size = protowire.ConsumeField(b)
	return field, size
}

// Metadata returns the machine's metadata without decoding the rest. It shares m's memory.
func (m Machine) Metadata() string {
	var part regionv1.Machine
	m.decodeServing(&part)
	return part.GetMetadata()
}

// Serves returns the result of endpoint.Serves, and decodes only the fields that it needs.
func (m Machine) Serves() bool {
	var part regionv1.Machine
	return m.decodeServing(&part) && endpoint.Serves(&part)
}

// The numbers of the fields that endpoint.Serves reads.
const (
	metadataField = 10
	routableField = 21
	suspectField  = 22
)

// decodeServing sets those fields in part. It returns false if m is malformed.
func (m Machine) decodeServing(part *regionv1.Machine) bool {
	for rest := m.bytes(); len(rest) > 0; {
		field, size := nextField(rest)
		if size < 0 {
			return false
		}
		switch field {
		case metadataField:
			text, _ := protowire.ConsumeBytes(rest[1:size])
			end := len(m) - len(rest) + size
			part.Metadata = string(m[end-len(text) : end]) // shares m's memory
		case routableField: // Pack leaves out a field that is false
			part.Routable = true
		case suspectField:
			part.Suspect = true
		}
		rest = rest[size:]
	}
	return true
}

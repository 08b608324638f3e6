// Package rowwire encodes and decodes the rows of a node's QueryResponse. The generated code builds
// a message for each value, which costs more than SQLite's work on the query.
package rowwire

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

// Protobuf tags of the fields that hold rows. A test compares them with the generated code.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2

	tagRow     = 2<<3 | wireBytes // QueryResponse.rows
	tagValue   = 1<<3 | wireBytes // Row.values
	tagInteger = 1<<3 | wireVarint
	tagReal    = 2<<3 | wireFixed64
	tagText    = 3<<3 | wireBytes
	tagBlob    = 4<<3 | wireBytes
)

// Append appends a row to an encoded QueryResponse.
func Append(out []byte, r []record.Value) []byte {
	size := 0
	for _, v := range r {
		size += 1 + protowire.SizeBytes(valueSize(v))
	}
	out = protowire.AppendVarint(append(out, tagRow), uint64(size))
	for _, v := range r {
		out = protowire.AppendVarint(append(out, tagValue), uint64(valueSize(v)))
		switch v.Type {
		case record.Integer:
			out = protowire.AppendVarint(append(out, tagInteger), uint64(v.Int))
		case record.Real:
			out = protowire.AppendFixed64(append(out, tagReal), math.Float64bits(v.Real))
		case record.Text:
			out = protowire.AppendString(append(out, tagText), v.Data)
		case record.Blob:
			out = protowire.AppendString(append(out, tagBlob), v.Data)
		}
	}
	return out
}

// valueSize returns the bytes of an encoded Value.
func valueSize(v record.Value) int {
	switch v.Type {
	case record.Integer:
		return 1 + protowire.SizeVarint(uint64(v.Int))
	case record.Real:
		return 1 + protowire.SizeFixed64()
	case record.Text, record.Blob:
		return 1 + protowire.SizeBytes(len(v.Data))
	}
	return 0
}

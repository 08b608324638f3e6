package api

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// Protobuf tags of the fields that hold rows. A test compares them with the generated code.
const (
	tagRow     = 2<<3 | byte(protowire.BytesType) // QueryResponse.rows
	tagValue   = 1<<3 | byte(protowire.BytesType) // Row.values
	tagInteger = 1<<3 | byte(protowire.VarintType)
	tagReal    = 2<<3 | byte(protowire.Fixed64Type)
	tagText    = 3<<3 | byte(protowire.BytesType)
	tagBlob    = 4<<3 | byte(protowire.BytesType)
)

// appendRow appends a row to an encoded QueryResponse. To build and marshal a message for each
// value would cost more than SQLite's work.
func appendRow(out []byte, r store.Row) []byte {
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

package rpc

import (
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	maxDecoded   = 32 << 20 // estimated memory of one request, in bytes
	maxItems     = 120_000  // in the lists of one message; calls have lower limits, with errors of their own
	maxNesting   = 100      // of messages
	smallRequest = 16 << 10 // bytes, which cannot reach maxDecoded
)

// BoundedRequests makes a server refuse a request that would take too much memory, before it decodes
// it. Two bytes on the wire can become a struct of hundreds, and decoding precedes the check of rights.
func BoundedRequests() grpc.ServerOption {
	return grpc.ForceServerCodecV2(boundedCodec{encoding.GetCodecV2(protocodec.Name)})
}

type boundedCodec struct{ encoding.CodecV2 }

func (c boundedCodec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(proto.Message)
	if ok && data.Len() > smallRequest && decodedSize(data.Materialize(), m.ProtoReflect().Descriptor(), 0) > maxDecoded {
		return fmt.Errorf("the request has a list of over %d items, or would take over %d MiB of memory: split it", maxItems, maxDecoded>>20)
	}
	return c.CodecV2.Unmarshal(data, v)
}

// decodedSize estimates the bytes of the structs of a message. It stops at invalid input, as decoding does.
// The result is over maxDecoded for a message beyond the other limits.
func decodedSize(wire []byte, d protoreflect.MessageDescriptor, nesting int) int {
	const perStruct, perField = 48, 12
	size := perStruct + perField*d.Fields().Len()
	for items := 0; items <= maxItems && nesting <= maxNesting; items++ {
		number, kind, n := protowire.ConsumeField(wire)
		if n < 0 {
			return size
		}
		switch f := d.Fields().ByNumber(number); {
		case f == nil || kind != protowire.BytesType:
		case f.Message() != nil:
			_, _, tag := protowire.ConsumeTag(wire)
			inner, _ := protowire.ConsumeBytes(wire[tag:])
			size += decodedSize(inner, f.Message(), nesting+1)
		case f.IsList():
			size += perStruct // a string, in a slice that grows
		}
		wire = wire[n:]
	}
	return maxDecoded + 1
}

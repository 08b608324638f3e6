package rpc

import (
	"testing"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	clusterpb "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionpb "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

func batch(rows, columns int) *regionpb.ExecRequest {
	statement := &regionpb.Statement{Sql: "INSERT"}
	for range columns {
		statement.Args = append(statement.Args, &clusterpb.Value{Kind: &clusterpb.Value_Text{Text: []byte("x")}})
	}
	request := &regionpb.ExecRequest{}
	for range rows {
		request.Statements = append(request.Statements, statement)
	}
	return request
}

func TestARequestIsMeasuredBeforeItIsDecoded(t *testing.T) {
	deep := structpb.NewStringValue(string(make([]byte, smallRequest)))
	for range maxNesting {
		deep = structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{deep}})
	}
	for name, c := range map[string]struct {
		request proto.Message
		refused bool
	}{
		"the largest batch of an import": {batch(1000, 200), false},
		"the longest list":               {batch(120_000, 0), false},
		"a longer list":                  {batch(120_001, 0), true},
		"many short lists":               {batch(1000, 400), true},
		"deep nesting":                   {deep, true},
	} {
		wire, err := proto.Marshal(c.request)
		if err != nil {
			t.Fatal(err)
		}
		got := c.request.ProtoReflect().New().Interface()
		err = boundedCodec{encoding.GetCodecV2("proto")}.Unmarshal(mem.BufferSlice{mem.SliceBuffer(wire)}, got)
		if (err != nil) != c.refused || proto.Equal(got, c.request) == c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzDecodedSize(f *testing.F) {
	wire, _ := proto.Marshal(batch(2, 2))
	f.Add(wire)
	f.Add(wire[:len(wire)-1])
	f.Fuzz(func(t *testing.T, wire []byte) {
		if len(wire) <= smallRequest && decodedSize(wire, batch(0, 0).ProtoReflect().Descriptor(), 0) > maxDecoded {
			t.Errorf("%x is small, but would be refused", wire)
		}
	})
}

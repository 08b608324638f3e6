package rowwire

import (
	"math"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

var errUndecodable = status.Error(codes.DataLoss, "the answer cannot be decoded")

// Decoder reads a node's answer to a query. Not safe for concurrent use.
type Decoder struct {
	Add func(row []record.Value) error // gets each row, which has a value for each column

	Columns []string
	Count   int // rows so far

	row []record.Value
}

// Receive reads one message, and returns the end of the answer if the message has it.
func (d *Decoder) Receive(stream grpc.ClientStream) (*regionv1.QueryEnd, error) {
	var raw emptypb.Empty // knows no field, so it keeps all bytes as unknown fields
	if err := stream.RecvMsg(&raw); err != nil {
		return nil, err
	}
	return d.decode(raw.ProtoReflect().GetUnknown())
}

func (d *Decoder) decode(message []byte) (*regionv1.QueryEnd, error) {
	var others []byte
	for f := (fields{rest: message}); len(f.rest) > 0; {
		from := f.rest
		if !f.next() {
			return nil, errUndecodable
		}
		if f.tag != tagRow {
			others = append(others, from[:len(from)-len(f.rest)]...)
		}
	}
	var resp regionv1.QueryResponse
	if proto.Unmarshal(others, &resp) != nil {
		return nil, errUndecodable
	}
	if d.Columns == nil && d.Count == 0 {
		d.Columns = resp.GetColumns()
	}
	for f := (fields{rest: message}); f.next(); {
		if f.tag != tagRow {
			continue
		}
		if err := d.addRow(f.bytes); err != nil {
			return nil, err
		}
	}
	return resp.GetEnd(), nil
}

func (d *Decoder) addRow(row []byte) error {
	d.row = d.row[:0]
	values := 0
	for f := (fields{rest: row}); len(f.rest) > 0; {
		if !f.next() {
			return errUndecodable
		}
		if f.tag != tagValue {
			continue
		}
		v, ok := decodeValue(f.bytes)
		if !ok {
			return errUndecodable
		}
		values++
		if values <= len(d.Columns) {
			d.row = append(d.row, v)
		}
	}
	if values != len(d.Columns) {
		return status.Errorf(codes.DataLoss, "a row has %d values, but the answer has %d columns", values, len(d.Columns))
	}
	d.Count++
	return d.Add(d.row)
}

func decodeValue(value []byte) (v record.Value, ok bool) {
	f := fields{rest: value}
	for f.next() {
		switch f.tag {
		case tagInteger:
			v = record.Int(int64(f.number))
		case tagReal:
			v = record.Of(math.Float64frombits(f.number))
		case tagText:
			v = record.Value{Type: record.Text, Data: string(f.bytes)}
		case tagBlob:
			v = record.Value{Type: record.Blob, Data: string(f.bytes)}
		}
	}
	return v, len(f.rest) == 0
}

// fields iterates over the fields of an encoded message.
type fields struct {
	rest []byte

	// The current field. Its type decides which of the two values is set.
	tag    uint64
	number uint64
	bytes  []byte
}

// next moves to the next field. It returns false at the end, and before a damaged field.
func (f *fields) next() bool {
	tag, head := protowire.ConsumeVarint(f.rest)
	if head < 0 {
		return false
	}
	var size int
	switch field, kind := protowire.DecodeTag(tag); kind {
	case protowire.BytesType:
		f.bytes, size = protowire.ConsumeBytes(f.rest[head:])
	case protowire.VarintType:
		f.number, size = protowire.ConsumeVarint(f.rest[head:])
	case protowire.Fixed64Type:
		f.number, size = protowire.ConsumeFixed64(f.rest[head:])
	default:
		size = protowire.ConsumeFieldValue(field, kind, f.rest[head:])
	}
	if size < 0 {
		return false
	}
	f.tag = tag
	f.rest = f.rest[head+size:]
	return true
}

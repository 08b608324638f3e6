package router

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// encodedRows are the rows of a region's answer. They stay encoded until they are passed on,
// because decoded values take many times the memory.
type encodedRows struct {
	messages    [][]byte // of type regionv1.QueryResponse
	count, size int      // rows and bytes
}

// receive adds the next message of an answer, and returns it decoded.
func (r *encodedRows) receive(stream grpc.ClientStream) (*regionv1.QueryResponse, error) {
	var raw emptypb.Empty // knows no field, so it keeps all bytes as unknown fields
	if err := stream.RecvMsg(&raw); err != nil {
		return nil, err
	}
	message := raw.ProtoReflect().GetUnknown()
	resp, err := decodeResponse(message)
	if len(resp.GetRows()) > 0 {
		r.messages = append(r.messages, message)
	}
	r.count, r.size = r.count+len(resp.GetRows()), r.size+len(message)
	return resp, err
}

// each calls use with the rows of each message, until it fails.
func (r *encodedRows) each(use func([]*clusterv1.Row) error) error {
	for _, message := range r.messages {
		resp, err := decodeResponse(message)
		if err == nil {
			err = use(resp.GetRows())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// single returns the only value of the only row, or nil if the rows have another shape.
func (r *encodedRows) single() *clusterv1.Value {
	if r.count != 1 {
		return nil
	}
	resp, err := decodeResponse(r.messages[0])
	if err != nil || len(resp.GetRows()[0].GetValues()) != 1 {
		return nil
	}
	return resp.GetRows()[0].GetValues()[0]
}

func decodeResponse(message []byte) (*regionv1.QueryResponse, error) {
	resp := new(regionv1.QueryResponse)
	if err := proto.Unmarshal(message, resp); err != nil {
		return nil, status.Errorf(codes.DataLoss, "the answer cannot be decoded: %v", err)
	}
	return resp, nil
}

package rpc

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// upgradeRemedy ends the message for a call that a peer lacks.
const upgradeRemedy = ": upgrade Firebreak there"

// UpgradeHint returns the options that explain a call which the server at an address lacks. The error
// keeps the code Unimplemented, and names the address, the call and the remedy. The connections of
// this package have these options.
func UpgradeHint(address string) []grpc.DialOption {
	unary := func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		return explainMissingCall(invoke(ctx, method, req, reply, conn, opts...), address, method)
	}
	stream := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, desc, conn, method, opts...)
		if err != nil {
			return nil, err
		}
		return &hintedStream{s, address, method}, nil
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}

// hintedStream explains the errors of RecvMsg, because only that returns the server's status.
type hintedStream struct {
	grpc.ClientStream
	address, method string
}

func (s *hintedStream) RecvMsg(m any) error {
	return explainMissingCall(s.ClientStream.RecvMsg(m), s.address, s.method)
}

// explainMissingCall keeps an error that the server has passed on, because that names another process.
func explainMissingCall(err error, address, method string) error {
	if status.Code(err) != codes.Unimplemented || strings.Contains(err.Error(), upgradeRemedy) {
		return err
	}
	call := method[strings.LastIndex(method, ".")+1:] // as in RegionService/Publish
	return status.Errorf(codes.Unimplemented, "the process at %s lacks the call %s%s", address, call, upgradeRemedy)
}

package rpc

import (
	"context"
	"crypto/tls"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Answers reports whether the server at host:port completes a TLS handshake before ctx ends, and has
// an identity that expect accepts. It makes no call, so id needs no permission on that server.
func Answers(ctx context.Context, via network.Network, addr string, id *identity.Source, expect func(identity.ID) error) bool {
	conn, err := via.Dial(ctx, addr)
	if err != nil {
		return false
	}
	var server identity.ID
	// Any server of the fleet may finish the handshake, so that a wrong one logs no bad certificate.
	secure := tls.Client(conn, id.Client(func(got identity.ID) error { server = got; return nil }))
	defer secure.Close()
	return secure.HandshakeContext(ctx) == nil && expect(server) == nil
}

// Refuses reports whether the server at host:port has an identity that expect accepts, and refuses the
// certificate of id. A gRPC call cannot tell: in TLS 1.3 the refusal follows the client's handshake, so the
// call often fails first, with a broken pipe.
func Refuses(ctx context.Context, via network.Network, addr string, id *identity.Source, expect func(identity.ID) error) bool {
	conn, err := via.Dial(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	secure := tls.Client(conn, id.Client(expect))
	if secure.HandshakeContext(ctx) != nil {
		return false
	}
	_, err = secure.Read(make([]byte, 1)) // a gRPC server sends its settings at once
	return IsAlert(err)
}

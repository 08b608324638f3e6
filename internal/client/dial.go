package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/serve/relay"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	"github.com/firebreak-dev/firebreak/router/monitor/health"
)

// handshakeTime returns the time limit for the next of n handshakes: an equal part of the remaining
// time, and at most the timeout. Without a deadline, DefaultTimeout remains.
func handshakeTime(ctx context.Context, n int, timeout time.Duration) time.Duration {
	left := DefaultTimeout
	if at, ok := ctx.Deadline(); ok {
		left = time.Until(at)
	}
	return min(timeout, left/time.Duration(n))
}

// preface is how an HTTP/2 client begins. A server that accepts our certificate
// answers it; one that refuses it sends a TLS alert.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// probe performs a TLS handshake with an endpoint and returns its identity. In
// TLS 1.3, a server refuses a client's certificate only after the client has
// finished its handshake, and gRPC would retry as if the server were down. So
// probe checks that first.
func probe(ctx context.Context, via network.Network, source *identity.Source, p Endpoint, limit time.Duration) (id identity.ID, err error) {
	probing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var raw net.Conn
	if p.Socket {
		raw, err = (&net.Dialer{}).DialContext(probing, "unix", p.Address)
	} else {
		raw, err = via.Dial(probing, p.Address)
	}
	relayed, _ := errors.AsType[*relay.Error](err)
	if err == nil {
		id, err = shakeHands(probing, raw, source, p)
	} else {
		err = connectionError(err)
	}
	if err != nil && probing.Err() != nil && ctx.Err() != context.Canceled {
		err = exit.With(exit.Unanswered, fmt.Errorf("the TLS handshake timed out after %v", limit.Round(time.Millisecond)))
	}
	if relayed != nil && p.Role != Router { // the other routers get their own lines
		err = fmt.Errorf("%w%s", err, relayed.Detail())
	}
	return id, err
}

// shakeHands closes raw.
func shakeHands(ctx context.Context, raw net.Conn, source *identity.Source, p Endpoint) (identity.ID, error) {
	var server identity.ID
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	conn := raw
	if !p.Socket {
		secure := tls.Client(conn, source.Client(func(id identity.ID) error { server = id; return nil }))
		if err := secure.HandshakeContext(ctx); err != nil {
			return server, connectionError(err)
		}
		conn = secure
	}
	if _, err := conn.Write([]byte(preface)); err != nil {
		return server, connectionError(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return server, connectionError(err)
	}
	return server, nil
}

// endpointError is an error of one endpoint.
type endpointError struct {
	at  Endpoint
	err error
}

func (e *endpointError) Error() string { return e.at.String() + ": " + e.err.Error() }

func (e *endpointError) Unwrap() error { return e.err }

// connectionError adds the exit code to an error of a connection or its handshake.
func connectionError(err error) error {
	refused, plain := rpc.Explain(err)
	if refused {
		return exit.With(exit.Denied, plain)
	}
	return exit.With(exit.Unanswered, plain)
}

// dial connects to an endpoint. limit is for the handshake.
func (c *Client) dial(ctx context.Context, p Endpoint, limit time.Duration) (*Conn, error) {
	var source *identity.Source
	if !p.Socket {
		var err error
		if source, err = c.identity(); err != nil {
			return nil, err
		}
	}
	via := c.Network(source)
	id, err := probe(ctx, via, source, p, limit)
	if err != nil {
		return nil, cmp.Or[error](checkExpiry(source), &endpointError{p, err})
	}
	if p.Socket {
		conn, err := rpc.DialSocket(p.Address, rpc.Patient())
		return &Conn{ClientConn: conn, At: p}, err
	}
	server, err := health.TargetOf(id)
	if err != nil {
		return nil, &endpointError{p, exit.Usagef("%v is not a node or a router: check the address", id)}
	}
	p.Role, p.Region, p.Name = server.Role, server.Region, server.Name
	same := func(got identity.ID) error {
		if got != id {
			return fmt.Errorf("the server identifies as %v, want %v", got, id)
		}
		return nil
	}
	conn, err := rpc.DialUnresolved(via, p.Address, source, same, rpc.Patient())
	web := &http.Transport{TLSClientConfig: source.Client(same, "http/1.1"), TLSHandshakeTimeout: DefaultTimeout}
	web.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return via.Dial(ctx, address) }
	return &Conn{ClientConn: conn, At: p, web: web}, err
}

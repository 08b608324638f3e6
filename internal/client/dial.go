package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
)

// handshakeTime returns the time limit for the next of n handshakes: an equal
// part of the remaining time.
func handshakeTime(ctx context.Context, n int) time.Duration {
	left := defaultTimeout
	if at, ok := ctx.Deadline(); ok {
		left = time.Until(at)
	}
	return left / time.Duration(n)
}

// preface is how an HTTP/2 client begins. A server that accepts our certificate
// answers it; one that refuses it sends a TLS alert.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// probe performs a TLS handshake with an endpoint and returns its identity. In
// TLS 1.3, a server refuses a client's certificate only after the client has
// finished its handshake, and gRPC would retry as if the server were down. So
// probe checks that first.
func (d *dialer) probe(ctx context.Context, p endpoint, limit time.Duration) (identity.ID, error) {
	probing, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	id, err := d.shakeHands(probing, p)
	if err != nil && probing.Err() != nil && ctx.Err() != context.Canceled {
		return id, exit.With(exit.Unanswered, fmt.Errorf("it did not answer the handshake within %v", limit.Round(time.Millisecond)))
	}
	return id, err
}

func (d *dialer) shakeHands(ctx context.Context, p endpoint) (identity.ID, error) {
	var server identity.ID
	network := "tcp"
	if p.local {
		network = "unix"
	}
	conn, err := connect(ctx, network, p)
	if err != nil {
		return server, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if !p.local {
		secure := tls.Client(conn, d.identity.Client(func(id identity.ID) error { server = id; return nil }))
		if err := secure.HandshakeContext(ctx); err != nil {
			return server, handshakeError(err)
		}
		conn = secure
	}
	if _, err := conn.Write([]byte(preface)); err != nil {
		return server, handshakeError(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return server, handshakeError(err)
	}
	return server, nil
}

// connect opens a connection. Its errors omit the address, because the caller
// adds it.
func connect(ctx context.Context, network string, p endpoint) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, network, p.address)
	if errors.Is(err, fs.ErrPermission) && p.local {
		return nil, exit.With(exit.Denied, errors.New("permission denied: run this as root, or as the node's user"))
	}
	if err != nil {
		return nil, exit.With(exit.Unanswered, withoutAddress(err))
	}
	return conn, nil
}

func withoutAddress(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// endpointError is an error of one endpoint.
type endpointError struct {
	at  endpoint
	err error
}

func (e *endpointError) Error() string { return e.at.String() + ": " + e.err.Error() }

func (e *endpointError) Unwrap() error { return e.err }

// handshakeError distinguishes a handshake that either side has refused from
// one that did not finish.
func handshakeError(err error) error {
	var alert *net.OpError
	var refused *identity.RefusedError
	switch {
	case errors.As(err, &refused):
		return exit.With(exit.Denied, err)
	case errors.As(err, &alert) && alert.Op == "remote error": // crypto/tls marks alerts from the peer this way
		return exit.With(exit.Denied, fmt.Errorf("it refused our certificate; its log says why (%w)", err))
	}
	return exit.With(exit.Unanswered, withoutAddress(err))
}

// dial connects to an endpoint. limit is for the TLS handshake. It returns the
// endpoint with the role, region and name from its certificate.
func (d *dialer) dial(ctx context.Context, p endpoint, limit time.Duration) (*grpc.ClientConn, endpoint, error) {
	id, err := d.probe(ctx, p, limit)
	if err != nil {
		return nil, p, &endpointError{p, err}
	}
	if p.local {
		conn, err := rpc.DialSocket(p.address)
		return conn, p, err
	}
	if p.role, p.region, p.name, err = roleOf(id); err != nil {
		return nil, p, &endpointError{p, err}
	}
	conn, err := rpc.Dial(p.address, d.identity, func(got identity.ID) error {
		if got != id {
			return fmt.Errorf("identity %v, want %v", got, id)
		}
		return nil
	})
	return conn, p, err
}

// roleOf returns the role, region and name of an identity, as in dev.json.
func roleOf(id identity.ID) (role, region, name string, err error) {
	switch id.Role {
	case identity.Node, identity.Gateway:
		return "region", id.Region, id.Name, nil
	case identity.Global:
		return "global", "", id.Name, nil
	case identity.Router:
		return "router", "", id.Name, nil
	}
	return "", "", "", exit.With(exit.Usage, fmt.Errorf("%v serves nothing", id))
}

// askFirst calls ask for one endpoint after the other until one answers. It
// skips endpoints that are down or refuse the certificate. Any other result of
// ask is final, including errors. So ask must not print anything before it
// returns an error that means "down".
func (e *env) askFirst(ctx context.Context, want string, endpoints []endpoint, d *dialer, ask func(context.Context, *grpc.ClientConn, endpoint) error) error {
	var errs []error
	worst := exit.Unanswered
	for i, p := range endpoints {
		limit := handshakeTime(ctx, len(endpoints)-i)
		if e.timeout > 0 {
			limit = min(limit, e.timeout)
		}
		err := e.askOne(ctx, want, p, d, limit, ask)
		if err == nil || !noAnswer(err) {
			return err
		}
		if exit.Code(err) == exit.Denied {
			worst = exit.Denied
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		errs = append(errs, fmt.Errorf("there is no %s to ask", want))
	}
	return exit.With(worst, errors.Join(errs...))
}

func (e *env) askOne(ctx context.Context, want string, p endpoint, d *dialer, limit time.Duration, ask func(context.Context, *grpc.ClientConn, endpoint) error) error {
	conn, p, err := d.dial(ctx, p, limit)
	if err != nil {
		return err
	}
	defer conn.Close()
	if want != "" && p.role != want {
		return exit.With(exit.Usage, fmt.Errorf("%v is a %s, this command asks a %s", p, p.role, want))
	}
	return serverError(p, ask(ctx, conn, p))
}

// serverError converts an error from a server: it keeps the server's message
// and adds the exit code for its gRPC status. Errors that already have an exit
// code stay as they are.
func serverError(p endpoint, err error) error {
	if _, concluded := errors.AsType[*exit.Error](err); err == nil || concluded {
		return err
	}
	if words := plainError(err); words != err {
		return exit.With(exit.Code(err), &endpointError{p, words})
	}
	return err
}

// plainError returns the message of a gRPC error without gRPC's prefix, with
// the exit code for its status.
func plainError(err error) error {
	s, ok := status.FromError(err)
	if s.Message() == context.DeadlineExceeded.Error() { // the server gave no reason of its own
		return exit.With(exit.Unanswered, errors.New("it did not answer in time: --timeout gives it longer"))
	}
	if !ok {
		return err
	}
	return exit.With(exit.Code(err), errors.New(s.Message()))
}

// noAnswer reports whether an error means that the endpoint did not answer, so
// that another one should be asked.
func noAnswer(err error) bool {
	code := exit.Code(err)
	return code == exit.Unanswered || code == exit.Denied
}

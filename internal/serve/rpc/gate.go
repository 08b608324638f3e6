package rpc

import (
	"context"
	"crypto/x509"
	"errors"
	"path"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/serve/accesstable"
)

// LocalName is the name of the identity of callers on the unix socket. A
// certificate may have the same name; use IsLocal to distinguish them.
const LocalName = "local"

// caller is the origin of a call.
type caller struct {
	id    identity.ID
	local bool
	cert  *x509.Certificate // nil on the unix socket
}

type callerKey struct{}

// PeerID returns the identity of the caller. Callers on the unix socket have
// the role client and the name LocalName.
func PeerID(ctx context.Context) (identity.ID, bool) {
	c, ok := ctx.Value(callerKey{}).(caller)
	return c.id, ok
}

// PeerCertificate returns the certificate of a caller; nil on the unix socket.
func PeerCertificate(ctx context.Context) *x509.Certificate {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c.cert
}

// IsLocal reports whether a call came over the unix socket.
func IsLocal(ctx context.Context) bool {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c.local
}

var errStopping = errors.New("the server is stopping")

// admit identifies the caller and checks the access table. Its error is a gRPC
// status.
func (g *gate) admit(ctx context.Context, method string) (context.Context, error) {
	c, err := g.caller(ctx)
	if err != nil {
		g.metrics.denied.Inc()
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	role := c.id.Role
	if c.local {
		role = accesstable.Local
	}
	if !accesstable.Allowed(role, method) {
		g.metrics.denied.Inc()
		g.cfg.Logger.Warn("refused a gRPC call that the caller's role may not make", "peer", c.id.String(), "role", accesstable.RoleName(role), "method", method)
		return nil, status.Errorf(codes.PermissionDenied, "role %s may not call %s", accesstable.RoleName(role), method)
	}
	if slices.Contains(accesstable.TableMethods, path.Base(method)) {
		if err := accesstable.CheckTables(c.cert); err != nil {
			g.metrics.denied.Inc()
			return nil, status.Error(codes.PermissionDenied, err.Error())
		}
	}
	return context.WithValue(ctx, callerKey{}, c), nil
}

func (g *gate) caller(ctx context.Context) (caller, error) {
	if g.cfg.Local {
		return caller{id: identity.ID{Fleet: g.cfg.Fleet, Role: identity.Client, Name: LocalName}, local: true}, nil
	}
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(identityInfo); ok {
			return caller{id: info.id, cert: info.State.PeerCertificates[0]}, nil
		}
	}
	return caller{}, errors.New("the peer has no certificate")
}

func (g *gate) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (resp any, err error) {
	g.calls.Add(1)
	defer func() {
		g.busyFor.Store(int64(time.Since(g.created) + replyDrain))
		g.calls.Add(-1)
	}()
	defer g.observe(info.FullMethod, time.Now(), &err)
	if ctx, err = g.admit(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	defer g.recover(info.FullMethod, &err)
	ctx, cancel := withAnswerTime(ctx)
	defer cancel()
	if resp, err = handle(ctx, req); err != nil {
		return resp, err
	}
	if g.cfg.Succeeded != nil {
		id, _ := PeerID(ctx)
		g.cfg.Succeeded(id, req, resp)
	}
	return resp, checkSize(resp)
}

// answerTime is the part of the caller's deadline that is reserved for the
// response to travel.
const answerTime = 250 * time.Millisecond

// withAnswerTime sets a deadline a little before the caller's, so that the error
// that explains the delay still reaches the caller.
func withAnswerTime(ctx context.Context) (context.Context, context.CancelFunc) {
	at, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, at.Add(-min(answerTime, time.Until(at)/10)))
}

// checkSize returns an error if a response is too large. gRPC's own error would
// not say what to do.
func checkSize(answer any) error {
	m, ok := answer.(proto.Message)
	if !ok {
		return nil
	}
	if n := proto.Size(m); n > MaxMessage {
		return status.Errorf(codes.ResourceExhausted, "one row or value of the result has %d bytes, over the gRPC limit of %d: "+
			"select a part of it, for example with substr(), or use the HTTP API", n, MaxMessage)
	}
	return nil
}

func (g *gate) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer g.observe(info.FullMethod, time.Now(), &err)
	ctx, err := g.admit(ss.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(g.stopping, func() { cancel(errStopping) })()
	ctx, end := withAnswerTime(ctx)
	defer end()
	defer func() {
		if err != nil && errors.Is(context.Cause(ctx), errStopping) {
			err = status.Error(codes.Unavailable, errStopping.Error())
		}
	}()
	defer g.recover(info.FullMethod, &err)
	return handle(srv, &boundStream{ServerStream: ss, ctx: ctx, isWatch: strings.HasSuffix(info.FullMethod, "/Watch")})
}

// boundStream is a stream with another context.
type boundStream struct {
	grpc.ServerStream
	ctx     context.Context // the stream's own context, as grpc.ServerStream has it
	isWatch bool            // its messages are many, and none is the result of a query
}

func (s *boundStream) Context() context.Context { return s.ctx }

func (s *boundStream) SendMsg(m any) error {
	if !s.isWatch {
		if err := checkSize(m); err != nil {
			return err
		}
	}
	return s.ServerStream.SendMsg(m)
}

// recover converts a panic of a handler to an error of the call. The details go
// only to the log.
func (g *gate) recover(method string, err *error) {
	p := recover()
	if p == nil {
		return
	}
	g.metrics.panics.Inc()
	g.cfg.Logger.Error("handler panicked", "method", method, "panic", p, "stack", string(debug.Stack()))
	*err = status.Error(codes.Internal, "internal error, see the server's log")
}

func (g *gate) observe(method string, since time.Time, err *error) {
	g.metrics.handled.WithLabelValues(method, status.Code(*err).String()).Inc()
	g.metrics.seconds.WithLabelValues(method).Observe(time.Since(since).Seconds())
}

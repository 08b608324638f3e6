package httpapi

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

// ServerStream lets gRPC methods with streams serve HTTP requests. Methods may
// use its context only.
type ServerStream struct {
	grpc.ServerStream // nil: its other methods must not be called
	Ctx               context.Context
}

// Context implements [grpc.ServerStream].
func (s ServerStream) Context() context.Context { return s.Ctx }

// Sender is a stream whose messages go to a function.
type Sender[Res any] struct {
	ServerStream
	send func(*Res) error
}

// SendTo returns a stream that calls send for each message.
func SendTo[Res any](ctx context.Context, send func(*Res) error) *Sender[Res] {
	return &Sender[Res]{ServerStream{Ctx: ctx}, send}
}

// Send implements the generated stream interfaces.
func (s *Sender[Res]) Send(res *Res) error { return s.send(res) }

// Unary serves a gRPC method whose request fill reads from the URL. fill may be
// nil.
func Unary[Req any, P interface {
	*Req
	proto.Message
}, Res proto.Message](fill func(*http.Request, P) error, call func(context.Context, P) (Res, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req := P(new(Req))
		if fill != nil {
			if err := fill(r, req); err != nil {
				Fail(w, err)
				return
			}
		}
		res, err := call(r.Context(), req)
		Answer(w, res, err)
	}
}

// UnaryPost serves a gRPC method whose request is the body.
func UnaryPost[Req any, P interface {
	*Req
	proto.Message
}, Res proto.Message](a *API, call func(context.Context, P) (Res, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		readBody := func(r *http.Request, req P) error { return a.Message(w, r, req) }
		Unary[Req, P, Res](readBody, call)(w, r)
	}
}

// WithCheck answers 403 to the requests for which check returns an error.
func WithCheck(check func(*http.Request) error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := check(r); err != nil {
			Fail(w, Refusal(http.StatusForbidden, err.Error()))
			return
		}
		next.ServeHTTP(w, r)
	})
}

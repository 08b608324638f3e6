package routertest

import (
	"testing"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

// Hello returns the hello of the last client, or nil.
func (r *Router) Hello() *routerv1.WatchHello {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hello
}

// Ask ends a batch after the messages of earlier calls. The function that it returns waits for the
// answer, and returns its failure. The router must have one client.
func (r *Router) Ask() (answer func() string) {
	var batch uint64
	r.change(func(s *state) { s.batch++; batch = s.batch })
	return func() (failure string) {
		r.t.Helper()
		Eventually(r.t, batch, func() uint64 {
			r.mu.Lock()
			defer r.mu.Unlock()
			failure = r.answer.GetFailure()
			return r.answer.GetBatch()
		})
		return failure
	}
}

// BatchEnd returns the message that ends a batch.
func BatchEnd(batch uint64) *routerv1.WatchResponse {
	return &routerv1.WatchResponse{Event: &routerv1.WatchResponse_BatchEnd{BatchEnd: &routerv1.BatchEnd{Batch: batch}}}
}

// StartScripted runs a router that says nothing by itself. The test takes each stream with
// Accept.
func StartScripted(t testing.TB) *Router {
	t.Helper()
	return start(t, make(chan *Stream))
}

// Stream is one stream of a scripted router. Not safe for concurrent use.
type Stream struct {
	Hello *routerv1.WatchHello

	t        testing.TB
	stream   routerv1.RouterService_WatchServer
	requests <-chan *routerv1.WatchRequest
	closed   chan struct{}
}

// Accept waits for the next Watch.
func (r *Router) Accept() *Stream {
	r.t.Helper()
	return Receive(r.t, r.scripted)
}

// AcceptHome waits for the next WatchHome.
func (r *Router) AcceptHome() *Stream {
	r.t.Helper()
	return Receive(r.t, r.scriptedHome)
}

// handOver gives a stream to the test, and returns at its end.
func (r *Router) handOver(s *Stream, atHome bool) {
	to := r.scripted
	if atHome {
		to = r.scriptedHome
	}
	select {
	case to <- s:
	case <-s.stream.Context().Done():
	}
	select {
	case <-s.closed:
	case <-s.stream.Context().Done():
	}
}

// Send sends messages.
func (s *Stream) Send(messages ...*routerv1.WatchResponse) {
	s.t.Helper()
	for _, m := range messages {
		if err := s.stream.Send(m); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Next returns the client's next answer, or nil if the stream ends first.
func (s *Stream) Next() *routerv1.WatchRequest {
	s.t.Helper()
	for {
		if req := Receive(s.t, s.requests); req == nil || req.GetAnswer() != nil || req.GetRouteTable() != nil {
			return req
		}
	}
}

// Close hangs up.
func (s *Stream) Close() { close(s.closed) }

// Receive waits for a value of a channel.
func Receive[T any](t testing.TB, from <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-from:
	case <-time.After(time.Minute):
		t.Fatalf("no %T came in time", value)
	}
	return value
}

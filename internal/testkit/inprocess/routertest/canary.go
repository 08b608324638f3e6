package routertest

import (
	"slices"
	"testing"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/content"
)

// Hello returns the hello of the last client, or nil.
func (r *Router) Hello() *routerv1.WatchHello {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hello
}

// State returns what the last client has said about its check, or nil.
func (r *Router) State() *routerv1.CheckState {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.check
}

// Ask pings the client after the messages of earlier calls. The function that it returns waits for the
// answer, and returns the failure of the client's last check. The router must have one client, with a check.
func (r *Router) Ask() (answer func() string) {
	answered := r.Try("", "")
	return func() string {
		r.t.Helper()
		answered()
		return r.State().GetFailure()
	}
}

// Try asks the client about the present machines of an app in a region. The function that it returns waits
// for the next answer about them. The router must have one client, with a check.
func (r *Router) Try(app, region string) (answer func() *routerv1.TrialAnswer) {
	var seen int
	r.change(func(s *state) {
		seen = len(r.answers)
		s.trials = append(slices.Clip(s.trials), Trial(app, region, machinesIn(s.apps[app], region)...))
	})
	return func() (answer *routerv1.TrialAnswer) {
		r.t.Helper()
		Eventually(r.t, true, func() bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, answer = range r.answers[seen:] {
				if answer.GetApp() == app && answer.GetRegion() == region {
					return true
				}
			}
			return false
		})
		return answer
	}
}

// Trial returns the message that asks about machines.
func Trial(app, region string, machines ...*regionv1.Machine) *routerv1.WatchResponse {
	trial := &routerv1.Trial{}
	for _, m := range machines {
		trial.Rows = append(trial.Rows, &routerv1.RowVersion{Worker: m.GetWorker(), Id: m.GetId(), Digest: uint32(content.DigestOf(m))})
	}
	return &routerv1.WatchResponse{App: app, Region: region, Event: &routerv1.WatchResponse_Trial{Trial: trial}}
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

// handOver gives a stream to the test, and returns at its end.
func (r *Router) handOver(s *Stream) {
	select {
	case r.scripted <- s:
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

// Next returns the client's next answer, state or route table, or nil if the stream ends first.
func (s *Stream) Next() *routerv1.WatchRequest {
	s.t.Helper()
	for {
		if req := Receive(s.t, s.requests); req == nil || req.GetTrialAnswer() != nil || req.GetCheck() != nil || req.GetRouteTable() != nil {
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

package router

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
	"github.com/firebreak-dev/firebreak/internal/serve/control"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
)

// listener is a client that reads its stream only when the test asks for it.
type listener struct {
	grpc.ServerStream
	ctx context.Context
	in  chan *routerv1.WatchRequest
	out chan *routerv1.WatchResponse
}

func (l *listener) Context() context.Context { return l.ctx }

func (l *listener) Recv() (*routerv1.WatchRequest, error) {
	select {
	case req := <-l.in:
		return req, nil
	case <-l.ctx.Done():
		return nil, io.EOF
	}
}

func (l *listener) Send(resp *routerv1.WatchResponse) error {
	select {
	case l.out <- resp:
		return nil
	case <-l.ctx.Done():
		return l.ctx.Err()
	}
}

// next reads responses until wants returns true.
func (l *listener) next(t *testing.T, want func(*routerv1.WatchResponse) bool) *routerv1.WatchResponse {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		select {
		case resp := <-l.out:
			if want(resp) {
				return resp
			}
		case <-deadline:
			t.Fatal("no such answer in time")
		}
	}
}

// A watch without changes becomes incomplete if no global node has confirmed the list of
// regions for 15 s, and complete again when one does.
func TestWatchSaysWhenTheListOfRegionsIsOld(t *testing.T) {
	var passed atomic.Int64
	now := func() instant.Instant {
		d := time.Duration(passed.Load())
		return instant.Instant{UnixNano: int64(time.Hour) + int64(d), Mono: d}
	}
	m := newMetrics(nil)
	c := newDirectoryCopy("test", now)
	c.merge(directory.Entry{Region: "iad", Rank: "1", Record: &presence.Region{Name: "iad"}})
	c.setAnswered("g1", now())
	switches, err := control.Open("", slog.New(slog.DiscardHandler), control.RouterSwitches...)
	if err != nil {
		t.Fatal(err)
	}
	s := &service{directory: c, control: switches, metrics: m}
	s.hub = idleHub(s)
	s.regions = newRegions(&regions{
		now: now, log: slog.New(slog.DiscardHandler), metrics: m, hub: s.hub,
		record: func(fleet.Region) presence.Region { return presence.Region{} },
		dial:   func(string, fleet.Region) (*grpc.ClientConn, error) { return nil, errNoGateway },
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 2)
	go func() { ended <- s.regions.run(ctx) }()
	l := &listener{ctx: ctx, in: make(chan *routerv1.WatchRequest, 1), out: make(chan *routerv1.WatchResponse)}
	go func() { _ = s.Watch(l); ended <- nil }()
	defer func() { cancel(); <-ended; <-ended }()
	l.in <- &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{}}}
	isList := func(resp *routerv1.WatchResponse) bool { return resp.GetList() != nil }
	passed.Store(int64(16 * time.Second))
	if got := l.next(t, isList).GetList(); got.GetCurrent() || got.GetAgeMs() != 16_000 {
		t.Errorf("after 16 s: %v", got)
	}
	c.setAnswered("g1", now())
	if got := l.next(t, isList).GetList(); !got.GetCurrent() {
		t.Errorf("confirmed again: %v", got)
	}
}

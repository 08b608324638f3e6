package directorycopy_test

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/directory"
	"github.com/firebreak-dev/firebreak/router/internal/clientwatch"
	"github.com/firebreak-dev/firebreak/router/internal/directorycopy"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/internal/regionwatch"
	"github.com/firebreak-dev/firebreak/router/internal/routetable"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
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

// serveWatches returns the parts that serve watches from a copy, in which no region has a gateway.
func serveWatches(c *directorycopy.Copy, now func() instant.Instant) (_ *clientwatch.Server, watches *regionwatch.Set) {
	log := slog.New(slog.DiscardHandler)
	meter := new(transit.Meter)
	h := hub.New(hub.Config{
		Directory: c.ForHub(), Now: now, NewLock: func() hub.Locker { return new(sync.Mutex) },
		Feed: func(region fleet.Region) *hub.Feed { return watches.Feed(region) },
	})
	regions := regionclient.NewPool(regionclient.Config{
		Record: func(fleet.Region) appreport.Region { return appreport.Region{} }, Now: now, Logger: log,
	})
	watches = regionwatch.NewSet(regionwatch.Config{
		Regions: regions, Hub: h, Transit: meter, Now: now, Logger: log,
		Metrics: regionwatch.Metrics{Interests: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "interests"}, []string{"region"})},
	})
	return clientwatch.NewServer(clientwatch.Config{
		Hub: h, Transit: meter, Decisions: new(routetable.Decisions),
		Metrics: clientwatch.Metrics{
			Watches: prometheus.NewGauge(prometheus.GaugeOpts{Name: "watches"}),
		},
	}), watches
}

// A watch without changes becomes incomplete if no global node has confirmed the list of
// regions for 15 s, and complete again when one does.
func TestWatchSaysWhenTheListOfRegionsIsOld(t *testing.T) {
	var passed atomic.Int64
	now := func() instant.Instant {
		d := time.Duration(passed.Load())
		return instant.Instant{UnixNano: int64(time.Hour) + int64(d), Mono: d}
	}
	c := directorycopy.New(directorycopy.Config{Fleet: "test", Now: now})
	c.Merge(directory.Entry{Region: "iad", Rank: "1", Record: &appreport.Region{Name: "iad"}})
	c.SetAnswered("g1", now())
	s, watches := serveWatches(c, now)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 2)
	go func() { ended <- watches.Run(ctx) }()
	l := &listener{ctx: ctx, in: make(chan *routerv1.WatchRequest, 1), out: make(chan *routerv1.WatchResponse)}
	go func() { _ = s.Watch(l); ended <- nil }()
	defer func() { cancel(); <-ended; <-ended }()
	l.in <- &routerv1.WatchRequest{Part: &routerv1.WatchRequest_Hello{Hello: &routerv1.WatchHello{}}}
	isList := func(resp *routerv1.WatchResponse) bool { return resp.GetList() != nil }
	passed.Store(int64(16 * time.Second))
	if got := l.next(t, isList).GetList(); got.GetCurrent() || got.GetAgeMs() != 16_000 {
		t.Errorf("after 16 s: %v", got)
	}
	c.SetAnswered("g1", now())
	if got := l.next(t, isList).GetList(); !got.GetCurrent() {
		t.Errorf("confirmed again: %v", got)
	}
}

package clientwatch

import (
	"context"
	"errors"
	"io"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

const (
	// Requests that are read ahead of their processing; then the client has to wait. An answer to a
	// trial may come behind thousands of apps.
	watchRequests     = 1024
	watchRequestBytes = rpc.MaxMessage
)

// clientWatch is the stream of one client. Only run uses it.
type clientWatch struct {
	server  *Server
	client  *hub.Client
	stream  routerv1.RouterService_WatchServer
	wakeup  chan struct{} // of size 1: a wake-up that is pending covers later ones
	transit *transit.Client
	sender  *sender
	routes  routeWatch

	holder       identity.Holder // of its certificate; constant
	home         identity.Home   // in its certificate
	region       string          // its home, unless its certificate contradicts that
	reader       bool            // a person, who is neither an edge nor a canary
	saidGoodbye  bool
	clockAheadMS int64 // according to its last report
}

// Watch streams the machines of the client's apps in all regions. A client that reads
// slowly delays nobody else.
func (s *Server) Watch(stream routerv1.RouterService_WatchServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	hello := first.GetHello()
	if hello == nil {
		return status.Error(codes.InvalidArgument, "the first request of a watch must set the field 'hello'")
	}
	certificate := rpc.PeerCertificate(stream.Context())
	certifyHello(hello, identity.HomeOf(certificate))
	if !hello.GetOnlyTrials() {
		s.cfg.Metrics.Watches.Inc()
		defer s.cfg.Metrics.Watches.Dec()
	}
	w := &clientWatch{server: s, stream: stream, wakeup: make(chan struct{}, 1), transit: s.cfg.Transit.NewClient()}
	w.holder, _ = identity.HolderOf(certificate) // the handshake has checked it
	w.home = identity.HomeOf(certificate)
	w.region = hello.GetHome()
	w.routes = newRouteWatch(hello)
	w.sender = newSender(hello, stream.Send, w.transit)
	defer w.transit.Close()
	peer, _ := rpc.PeerID(stream.Context())
	w.reader = peer.IsReader()
	if w.reader {
		hello.Check = nil
	}
	w.client = s.cfg.Hub.Join(hub.Connection{
		Hello: hello, Name: peer.Name,
		Wake: func() { wakeup.Send(w.wakeup) }, Subscribed: func() { w.transit.Subscribed(time.Now()) },
	})
	defer w.client.Close()
	defer w.depart()
	defer s.counts.remove(w)
	requests := requestQueue{make(chan *routerv1.WatchRequest, watchRequests), semaphore.NewWeighted(watchRequestBytes)}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	go func() { // it ends when Watch has returned: nothing else interrupts Recv
		if err := receive(ctx, stream, requests); err != nil {
			cancel(err)
		}
	}()
	return w.run(ctx, requests)
}

// depart tells the roster that the client has gone, unless another connection has its certificate.
func (w *clientWatch) depart() {
	if report := w.server.reports.remove(w); report != nil {
		w.server.cfg.OnDeparted(report, w.saidGoodbye)
	}
}

// requestQueue holds the requests of a client, limited in number and in bytes.
type requestQueue struct {
	waiting chan *routerv1.WatchRequest
	bytes   *semaphore.Weighted
}

func requestSize(req *routerv1.WatchRequest) int64 {
	return int64(min(proto.Size(req), watchRequestBytes))
}

// receive passes on the client's requests. It returns nil when the client has closed its
// side, which does not end the watch.
func receive(ctx context.Context, stream routerv1.RouterService_WatchServer, requests requestQueue) error {
	for {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := requests.bytes.Acquire(ctx, requestSize(req)); err != nil {
			return err
		}
		select {
		case requests.waiting <- req:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (w *clientWatch) run(ctx context.Context, requests requestQueue) error {
	t := time.NewTicker(hub.TickEvery)
	defer t.Stop()
	for {
		messages, more := w.client.Step()
		if err := w.sendDecisions(); err != nil {
			return err
		}
		if err := w.sender.sendAll(messages); err != nil {
			return err
		}
		if more {
			wakeup.Send(w.wakeup)
		}
		var err error
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case req := <-requests.waiting:
			if err = w.handleWaiting(req, requests); w.saidGoodbye {
				return nil
			}
		case q := <-w.routes.nextQuestion():
			if err := w.askRoutes(q); err != nil {
				return err
			}
		case <-w.wakeup:
		case <-t.C:
			w.client.Tick()
		}
		if err != nil {
			return watchError(err)
		}
	}
}

// handleWaiting handles a request and those that wait behind it, up to a goodbye or an error.
func (w *clientWatch) handleWaiting(req *routerv1.WatchRequest, requests requestQueue) error {
	for left := len(requests.waiting); ; left-- {
		requests.bytes.Release(requestSize(req))
		w.saidGoodbye = req.GetGoodbye() != nil
		if err := w.handle(req); err != nil || w.saidGoodbye || left == 0 {
			return err
		}
		req = <-requests.waiting
	}
}

func (w *clientWatch) handle(req *routerv1.WatchRequest) error {
	switch part := req.GetPart().(type) {
	case *routerv1.WatchRequest_Report:
		if w.reader {
			return nil
		}
		report := boundedReport(w.stream.Context(), part.Report)
		certifyReport(report, w.home)
		// A report that was delayed makes its clock seem behind, so it takes two to say that.
		report.ClockAheadMs, w.clockAheadMS = max(report.GetClockAheadMs(), min(0, w.clockAheadMS)), report.GetClockAheadMs()
		report.KeepsRoutes = w.routes.questions != nil
		w.server.reports.set(w, report)
	case *routerv1.WatchRequest_RequestCounts:
		if !w.reader {
			w.server.counts.set(w, w.region, part.RequestCounts.GetCounts())
		}
	case *routerv1.WatchRequest_RouteTable:
		w.routes.answered(part.RouteTable)
	case *routerv1.WatchRequest_Confirmation:
		if region, sample, ok := w.transit.Confirmed(time.Now()); ok {
			w.server.cfg.Metrics.timed(region, sample)
		}
	}
	return w.client.Handle(req)
}

func watchError(err error) error {
	if errors.Is(err, hub.ErrTooManyApps) {
		return status.Error(codes.ResourceExhausted, err.Error())
	}
	return status.Error(codes.InvalidArgument, err.Error())
}

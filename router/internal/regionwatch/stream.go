package regionwatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim/watchbundle"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
	"github.com/firebreak-dev/firebreak/router/internal/regionclient"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/hub"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
	"github.com/firebreak-dev/firebreak/router/watch/transit"
)

const (
	checkEvery  = time.Second      // between two checks of a stream
	idleTimeout = 10 * time.Second // a stream without a watched app is closed after this time
)

// regionWatch keeps the stream of one region's hub.Feed. Safe for concurrent use.
type regionWatch struct {
	// Set by newRegionWatch, then constant.
	name          fleet.Region
	self          string // the router's name
	client        *regionclient.Client
	feed          *hub.Feed
	transit       *transit.Meter
	now           func() instant.Instant
	log           *slog.Logger
	metrics       *Metrics
	requestsReady chan struct{} // of size 1: the feed may have requests to send

	heardAt atomic.Int64 // when the last message came, by the monotonic clock

	// Owned by run.
	switchedAt instant.Instant
	tried      []string // addresses of the gateways that have failed to accept a stream, since one did
	failures   int      // streams that failed since the last one that lasted for recoveredAfter
}

func newRegionWatch(cfg *Config, name fleet.Region, client *regionclient.Client, saved watch.Saved) *regionWatch {
	h := &regionWatch{
		name: name, self: string(cfg.Self), client: client, transit: cfg.Transit,
		now: cfg.Now, log: cfg.Logger, metrics: &cfg.Metrics, requestsReady: make(chan struct{}, 1),
	}
	var apps int // guarded by the feed's lock
	interests := h.metrics.Interests.WithLabelValues(string(name))
	h.feed = cfg.Hub.NewFeed(name, saved, func() {
		var wake bool
		h.feed.Read(func(core *watch.Region) {
			// The count may have fallen to zero and risen again, with run waiting since.
			wake = core.HasRequests() || apps != core.AppCount() || !core.Idle() && !core.Live()
			apps = core.AppCount()
			interests.Set(float64(apps))
		})
		if wake {
			wakeup.Send(h.requestsReady)
		}
	})
	return h
}

func (h *regionWatch) isIdle() (idle bool) {
	h.feed.Read(func(core *watch.Region) { idle = core.Idle() })
	return idle
}

// eachLiveMachine calls fn for the machines of all watched apps, unless the region is not live.
// fn runs under the region's lock.
func (h *regionWatch) eachLiveMachine(fn func(packed.Machine)) {
	h.feed.Read(func(core *watch.Region) {
		if core.Live() {
			for m := range core.Machines() {
				fn(m)
			}
		}
	})
}

func (h *regionWatch) takeRequests() (out []*regionv1.WatchRequest) {
	h.feed.Read(func(core *watch.Region) { out = core.TakeRequests() })
	return out
}

// run keeps a stream to the region open as long as anything is watched there.
func (h *regionWatch) run(ctx context.Context) error {
	wait := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	// The first stream waits until the first client has subscribed to all its apps. Otherwise the lists of
	// many regions would compete with that for the CPU, and the client would get nothing for long.
	for first := true; ; {
		for ; first || h.isIdle(); first = false {
			select {
			case <-ctx.Done():
				return nil
			case <-h.requestsReady:
			}
		}
		begun := time.Now()
		err := h.runStream(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errIdle) {
			h.feed.Update(func(core *watch.Region) { core.Lost("", h.now()) })
			continue
		}
		h.feed.Update(func(core *watch.Region) { core.Lost(lostReason(err), h.now()) })
		h.logLost(err)
		if time.Since(begun) > 10*time.Second {
			wait.Reset()
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return nil
		}
	}
}

// recoveredAfter is how long a stream must last until an outage counts as over: the nodes
// of a region may restart one after the other.
const recoveredAfter = time.Minute

// logLost logs a failed stream: the first one of an outage as a warning, the others for
// debugging.
func (h *regionWatch) logLost(err error) {
	level := slog.LevelDebug
	if h.failures++; h.failures == 1 {
		level = slog.LevelWarn
	}
	h.log.Log(context.Background(), level, "lost the watch of a region: retrying until it answers", "region", h.name, "err", err)
}

// logRecovered logs once that an outage is over.
func (h *regionWatch) logRecovered(since time.Duration) {
	if h.failures > 0 && since >= recoveredAfter {
		h.log.Info("the watch of a region is working again", "region", h.name, "lost", h.failures)
		h.failures = 0
	}
}

func lostReason(err error) string { return fmt.Sprintf("its watch was lost: %v", err) }

var (
	errIdle    = errors.New("nothing is watched")
	errSilent  = errors.New("the gateway stopped answering")
	errDead    = errors.New("the gateway stopped answering, and another gateway takes it for dead")
	errUnready = errors.New("the gateway has not caught up with its region's data, but another gateway has")
)

// runStream opens one stream to one gateway and serves it until it ends.
func (h *regionWatch) runStream(ctx context.Context) (err error) {
	defer h.client.RecoverPanic(&err)
	list, err := h.client.Gateways()
	if err != nil {
		return err
	}
	gw := h.nextGateway(list)
	begun := h.now()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer func() {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
		if !errors.Is(err, errIdle) {
			h.client.RecordAttempt(gw.Address, 0, err)
		}
	}()
	late := time.AfterFunc(patience.GatewayOpen, func() { h.feed.Update(func(core *watch.Region) { core.ConnectLate(h.now()) }) })
	stream, err := regionv1.NewRegionServiceClient(gw.Conn).Watch(ctx)
	late.Stop()
	if err != nil {
		return err
	}
	if err := stream.Send(follow.Hello("router/" + h.self)); err != nil {
		_, rerr := stream.Recv() // Recv returns the reason
		return errors.Join(err, rerr)
	}
	h.tried = nil
	h.metrics.Streams.WithLabelValues(string(h.name)).Inc()
	h.feed.Update(func(core *watch.Region) { core.Connected() })
	g, gctx := errgroup.WithContext(ctx)
	leaveUnready := func() {
		g.Go(func() error {
			if h.client.OtherGatewayReady(gctx, gw.Address) {
				cancel(errUnready)
			}
			return nil
		})
	}
	g.Go(func() error { return h.send(gctx, stream, cancel, begun, leaveUnready) })
	g.Go(func() error {
		if h.awaitDeath(gctx, gw, begun) {
			cancel(errDead)
		}
		return nil
	})
	g.Go(func() error {
		err := h.receive(stream)
		cancel(err)
		return err
	})
	return g.Wait()
}

// nextGateway returns the first gateway that has not been tried. The pause between two attempts may be
// longer than the list avoids a gateway that has failed, so a dead one would be tried again and again.
func (h *regionWatch) nextGateway(list []regionclient.Gateway) regionclient.Gateway {
	i := slices.IndexFunc(list, func(g regionclient.Gateway) bool { return !slices.Contains(h.tried, g.Address) })
	if i < 0 {
		i = 0
		h.tried = nil
	}
	h.tried = append(h.tried, list[i].Address)
	return list[i]
}

// awaitDeath returns true once a gateway is overdue and its peers take it for dead, or false when ctx ends.
// TCP does not notice a frozen process, and silence alone may mean that the link or this router is slow.
func (h *regionWatch) awaitDeath(ctx context.Context, gw regionclient.Gateway, begun instant.Instant) bool {
	untilOverdue := func() time.Duration {
		return max(begun.Mono, time.Duration(h.heardAt.Load())) + patience.GatewayOverdue - h.now().Mono
	}
	for backoff.Wait(ctx, max(untilOverdue(), checkEvery/2)) == nil {
		if untilOverdue() <= 0 && h.client.IsReportedDead(ctx, gw) {
			return true
		}
	}
	return false
}

type watchStream = grpc.BidiStreamingClient[regionv1.WatchRequest, regionv1.WatchResponse]

// send sends the core's requests and checks the stream every second. If the gateway is not
// ready, it calls leaveUnready, which ends the stream if another gateway is ready. If there is
// none, an unready gateway is better than no stream.
func (h *regionWatch) send(ctx context.Context, stream watchStream, cancel context.CancelCauseFunc, begun instant.Instant, leaveUnready func()) error {
	t := time.NewTicker(checkEvery)
	defer t.Stop()
	idle := h.now()
	for {
		for _, req := range h.takeRequests() {
			if err := stream.Send(req); err != nil {
				<-ctx.Done() // the receiver gets the reason and ends ctx
				return err
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-h.requestsReady:
		case <-t.C:
			// The gateway ignores this empty request, but TCP notices a dead host only while it has data
			// to send. Otherwise the router would miss the first changes after a power cut of the gateway,
			// until the next ping.
			_ = stream.Send(&regionv1.WatchRequest{}) // the receiver gets any error
		}
		if !h.isIdle() {
			idle = h.now()
		}
		switch err := h.checkStream(begun, idle); {
		case errors.Is(err, errUnready):
			leaveUnready()
		case err != nil:
			cancel(err)
			return err
		}
	}
}

// checkStream returns why the stream should end, or nil. errUnready means that the caller
// should first look for a ready gateway.
func (h *regionWatch) checkStream(begun, idle instant.Instant) error {
	now := h.now()
	var silent time.Duration
	var spoke, ready bool
	h.feed.Read(func(core *watch.Region) {
		silent, spoke = core.SinceStatus(now)
		ready = core.Live()
	})
	if !spoke {
		silent = now.Since(begun)
	} else if silent < coverage.MaxAge {
		h.logRecovered(now.Since(begun))
	}
	switch {
	case now.Since(idle) > idleTimeout:
		return errIdle
	case silent > patience.GatewayBacklog || silent > coverage.MaxAge && now.Mono-time.Duration(h.heardAt.Load()) > coverage.MaxAge:
		return errSilent
	case spoke && !ready && now.Since(begun) > patience.GatewayUnready && now.Since(h.switchedAt) > patience.GatewaySearch && len(h.client.Record().Gateways) > 1:
		h.switchedAt = now
		return errUnready
	}
	return nil
}

// receive passes messages of the region to the core until the stream ends.
func (h *regionWatch) receive(stream watchStream) (err error) {
	defer h.client.RecoverPanic(&err)
	var bundles watchbundle.RegionReader
	for {
		msg, err := stream.Recv()
		if err != nil {
			return err
		}
		h.heardAt.Store(int64(h.now().Mono))
		h.feed.Update(func(core *watch.Region) { err = h.handle(core, &bundles, msg) })
		if err != nil {
			return err
		}
	}
}

// handle passes a message, or each one of a bundle, to the core. It fails if it cannot decode one.
func (h *regionWatch) handle(core *watch.Region, bundles *watchbundle.RegionReader, received *regionv1.WatchResponse) error {
	now := h.now()
	wall := time.Now()
	return bundles.Each(received, func(msg *regionv1.WatchResponse, machine string) error {
		h.transit.Received(h.name, msg, wall) // it keeps only messages with times, which are not reused
		if err := core.Handle(msg, packed.Machine(machine), now); err != nil {
			h.metrics.BadRows.WithLabelValues(string(h.name)).Inc()
			h.log.Warn("a region sent a malformed watch message", "region", h.name, "err", err)
		}
		return nil
	})
}

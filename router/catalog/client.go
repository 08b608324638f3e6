package catalog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	pingAfter     = 10 * time.Second // after this time without a message
	pingTimeout   = 5 * time.Second
	queueLength   = 256              // messages read ahead of their processing; then the stream has to wait
	listEvery     = 30 * time.Second // between two requests for the list of regions, at most
	listTime      = 5 * time.Second
	goodbyeWithin = 500 * time.Millisecond // how long a stop waits for the router to take the goodbye
	maxReceive    = 4 << 20
	maxPositions  = 3 << 20          // bytes of positions that a router accepts; apps beyond that are sent anew
	stableSession = 10 * time.Second // a session that lasted this long resets the backoff
)

// Run connects to one router at a time until ctx ends, and then writes the last-good file.
// It returns nil when ctx ends.
func (c *Client) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	if c.identity != nil {
		g.Go(func() error { return c.identity.Run(ctx) })
		g.Go(func() error {
			c.revoked.Run(ctx, network.Addresses(c.cfg.RouterList).Or(c.cfg.Routers).Current)
			return nil
		})
	}
	if w := c.home.watcher; w != nil {
		g.Go(func() error { return w.Run(ctx) })
		g.Go(func() error { return w.Book.Run(ctx) })
	}
	g.Go(func() error {
		err := c.follow(ctx)
		if !c.core.OnTrial() {
			c.save(c.encode())
		}
		<-c.file.Idle()
		<-c.routesFile.Idle()
		return err
	})
	return g.Wait()
}

// follow connects to one router after the other.
func (c *Client) follow(ctx context.Context) error {
	wait := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	routers := network.Addresses(c.cfg.RouterList).Or(c.cfg.Routers)
	said := map[string]string{} // last error by router, so that a lasting problem is logged once
	takeCore := c.driveAlone(ctx)
	defer func() { takeCore() }()
	for addr := range routers.Cycle(ctx, c.routerOrder) {
		begun := time.Now()
		streamed := false
		err := c.session(ctx, addr, func() {
			streamed = true
			takeCore()
		})
		if streamed || len(said) == 0 { // further failures tell the core nothing
			takeCore()
			if c.staleSince.IsZero() { // it was connected
				clear(said)
				c.setStale(time.Now())
			}
			c.core.Lost(time.Now())
			c.install()
			takeCore = c.driveAlone(ctx)
		}
		if ctx.Err() != nil {
			return nil
		}
		c.metrics.failovers.Inc()
		c.setErr(fmt.Errorf("router %s: %w", addr, err))
		if text := err.Error(); said[addr] != text {
			said[addr] = text
			c.cfg.Logger.Warn("lost the connection to a router", "peer", addr, "err", err)
		}
		if time.Since(begun) > stableSession {
			wait.Reset()
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return nil
		}
	}
	return nil
}

// routerOrder returns the order in which to try n routers. It differs between proxies, and
// stays over a restart: an app that waits is tried first on the proxies that got it before.
func (c *Client) routerOrder(n int) []int {
	host, _ := os.Hostname() // without it the order is only less even
	name := c.cfg.Client
	if c.identity != nil {
		name += "\x00" + c.identity.ID().Name
	}
	return rand.New(rand.NewPCG(xxh3.HashString(host), xxh3.HashString(name))).Perm(n)
}

// window is how many bytes a router may send before they are read. Without a fixed size, gRPC
// answers each change with a ping to estimate the bandwidth, and the router must answer that.
const window = 2 << 20

func dial(addr string, cfg *tls.Config) (*grpc.ClientConn, error) {
	return grpc.NewClient("dns:///"+addr,
		grpc.WithTransportCredentials(credentials.NewTLS(cfg)),
		grpc.WithNoProxy(), // HTTPS_PROXY is for hosts outside the fleet
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout, PermitWithoutStream: true}),
		grpc.WithStaticStreamWindowSize(window),
		grpc.WithStaticConnWindowSize(2*window),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxReceive)),
		grpc.WithDisableServiceConfig(),
	)
}

// session connects to one router and serves its stream until that ends.
// It calls takeCore before it uses the core.
func (c *Client) session(ctx context.Context, addr string, takeCore func()) (err error) {
	conn, err := dial(addr, c.cfg.TLS)
	if err != nil {
		return fmt.Errorf("dial: %w", err)
	}
	defer func() { _ = conn.Close() }()
	router := routerv1.NewRouterServiceClient(conn)
	streamCtx, endStream := context.WithCancel(context.WithoutCancel(ctx)) // it outlives ctx for the goodbye
	defer endStream()
	opening, cancel := c.limitOpening(ctx)
	defer cancel()
	opened := context.AfterFunc(opening, endStream)
	stream, err := router.Watch(streamCtx)
	opened()
	if err != nil {
		return fmt.Errorf("watch: %w", cmp.Or(opening.Err(), err))
	}
	if p, ok := peer.FromContext(stream.Context()); ok && c.cfg.Guard != nil {
		var distrusted atomic.Bool
		release := c.cfg.Guard(p.AuthInfo.(credentials.TLSInfo).State.PeerCertificates, func() {
			distrusted.Store(true)
			endStream()
		})
		defer func() {
			if release(); distrusted.Load() {
				err = errors.New("the router's certificate is no longer trusted")
			}
		}()
	}
	runCtx := ctx
	stopping := func() bool { return runCtx.Err() != nil }
	g, ctx := errgroup.WithContext(ctx)
	context.AfterFunc(ctx, func() {
		if stopping() {
			_ = backoff.Wait(streamCtx, goodbyeWithin) // the router ends the stream earlier
		}
		endStream()
	})
	messages := make(chan *routerv1.WatchResponse, queueLength)
	regions := make(chan []*routerv1.RegionInfo)
	g.Go(func() error { return receive(ctx, stream, messages) })
	requests := make(chan []*routerv1.WatchRequest)
	g.Go(func() error { return send(ctx, stream, requests, stopping) })
	g.Go(func() error { return c.listRegions(ctx, router, regions) })
	probe := newProber()
	g.Go(func() error { return probe.run(ctx, conn) })
	takeCore()
	g.Go(func() error { return c.drive(ctx, requests, messages, regions, probe) })
	return g.Wait()
}

// receive reads until the stream ends. Once ctx has ended it drops every message: drive may still
// empty the queue, and a message after a dropped one would leave a gap in the catalog.
func receive(ctx context.Context, stream watchStream, messages chan<- *routerv1.WatchResponse) error {
	for {
		msg, err := stream.Recv()
		if err != nil {
			return fmt.Errorf("receive: %w", err)
		}
		if ctx.Err() != nil {
			continue
		}
		select {
		case messages <- msg:
		case <-ctx.Done():
		}
	}
}

// listRegions regularly asks for the locality of each region, and whether it is being drained.
// Routers of release 0.4 and older do not send that on the stream. The answer also names the home's gateways.
func (c *Client) listRegions(ctx context.Context, router routerv1.RouterServiceClient, out chan<- []*routerv1.RegionInfo) error {
	for soon := 250 * time.Millisecond; ; soon = min(2*soon, listEvery) {
		call, cancel := context.WithTimeout(ctx, listTime)
		resp, err := router.ListRegions(call, &routerv1.ListRegionsRequest{})
		cancel()
		if err == nil {
			select {
			case out <- resp.GetRegions():
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		pause := listEvery
		if c.cfg.Home != "" && !c.learnHome(resp.GetRegions()) {
			pause = soon
		}
		select {
		case <-time.After(pause - rand.N(pause/2)): // proxies that connected together do not ask together
		case <-c.home.relist:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

type watchStream = grpc.BidiStreamingClient[routerv1.WatchRequest, routerv1.WatchResponse]

// drive passes messages to the core and makes the results visible to Lookup, until ctx ends.
func (c *Client) drive(ctx context.Context, requests chan<- []*routerv1.WatchRequest, messages <-chan *routerv1.WatchResponse, regions <-chan []*routerv1.RegionInfo, probe prober) error {
	c.core.Connected()
	expire, save := time.NewTicker(expireEvery), time.NewTimer(saveEvery)
	renewed := c.identityChanged()
	r, checks := newRequester(c), newChecker(c, save)
	var pace pacer
	defer expire.Stop()
	defer save.Stop()
	for {
		sender, wantedChanged, reported := requests, c.wanted.changed, c.reported
		if len(r.queue) == 0 {
			sender = nil
		} else {
			wantedChanged, reported = nil, nil // they wait, so the queue is bounded
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-checks.done:
			if answer := checks.finish(err); answer.GetBatch() != 0 { // otherwise the router has not asked
				r.answer(answer)
			}
		case sender <- r.queue:
			r.queue = nil
		case <-wantedChanged:
			r.update(c.wanted.takeChanged())
		case <-reported:
			r.report()
		case <-renewed:
			renewed = c.identityChanged()
			r.report()
		case <-expire.C:
			c.wanted.expire(time.Now(), c.hasMachines)
			c.core.ExpireHomeApps(time.Now())
			r.tick()
		case list := <-regions:
			if !r.sendsList { // the answer may be older than the stream
				c.core.Regions(list)
			}
		case e := <-c.home.events:
			c.stepNode(e)
		case <-c.ticks():
			if c.core.Tick(time.Now()) {
				wakeup.Send(probe.ask)
			}
		case <-probe.answered:
			c.core.RouterAnswered(time.Now())
		case msg := <-messages:
			if !c.staleSince.IsZero() {
				c.setErr(nil)
				c.setStale(time.Time{})
				c.answered = true
				c.cfg.Logger.Info("receiving machines from a router", "client", c.cfg.Client)
			}
			c.step(r, msg, messages)
			if r.sendsList && c.cfg.Home == "" {
				regions = nil // this stops the polling
			}
		case <-save.C:
			checks.save()
		case <-pace.over:
			pace.over = nil
		}
		if pace.over != nil && !c.core.CheckIsDue() {
			continue
		}
		c.install()
		pace.spend(c.core.Work(), time.Now())
		checks.installed(r.onTrial)
		r.installed()
		if batch, asked := c.core.BeginCheck(); asked {
			checks.start(ctx, batch)
		}
	}
}

// step processes a message and those that wait behind it, so that a burst becomes visible
// at once.
func (c *Client) step(r *requester, msg *routerv1.WatchResponse, more <-chan *routerv1.WatchResponse) {
	for left := queueLength; ; left-- {
		if c.metrics.messages.Inc(); !r.stepRoutes(msg) && r.accepts(msg) {
			c.core.Step(msg, time.Now())
		}
		if msg.GetRegionList() != nil {
			wakeup.Send(c.home.relist)
		}
		if left == 0 || len(more) == 0 {
			return
		}
		msg = <-more
	}
}

package catalog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/network"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	listEvery     = 30 * time.Second // between two requests for the list of regions, at most
	listTime      = 5 * time.Second
	maxPositions  = 3 << 20          // bytes of positions that a router accepts; apps beyond that are sent anew
	stableSession = 10 * time.Second // a session that lasted this long resets the backoff
)

var errRegionRemoved = errors.New("a region was removed: asking for its machines anew")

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
	if c.joined != nil {
		g.Go(func() error { return c.followJoinDir(ctx) })
	}
	if w := c.home.watcher; w != nil {
		g.Go(func() error { return w.Run(ctx) })
		g.Go(func() error { return w.Book.Run(ctx) })
	}
	if c.cfg.ProbeMachines {
		g.Go(func() error { return c.probes.run(ctx) })
	}
	g.Go(func() error {
		err := c.follow(ctx)
		c.closeProbes()
		if !c.core.OnTrial() {
			c.save(c.encode())
		}
		<-c.file.Idle()
		<-c.routesFile.Idle()
		<-c.departuresFile.Idle()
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

// session connects to one router and serves its streams until one of them ends.
// It calls takeCore before it uses the core.
func (c *Client) session(ctx context.Context, addr string, takeCore func()) error {
	stopping := func() bool { return ctx.Err() != nil }
	g, running := errgroup.WithContext(ctx)
	s := streams{watch: newPipe()}
	if c.cfg.Home != "" {
		s.home = newPipe()
		g.Go(func() error { return c.watchHome(running, addr, s.home) })
	}
	g.Go(func() error {
		opening, cancel := c.limitOpening(running)
		defer cancel()
		l, err := c.openLink(opening, addr, routerv1.RouterServiceClient.Watch)
		if err != nil {
			return err
		}
		defer l.close()
		if c.cfg.Home != "" {
			g.Go(func() error { return c.followGateways(running, routerv1.NewRouterServiceClient(l.conn)) })
		}
		takeCore()
		g.Go(func() error { return c.drive(running, s) })
		return l.run(running, s.watch, stopping)
	})
	return g.Wait()
}

// streams connects drive to one router.
type streams struct {
	watch pipe
	home  pipe // zero without a home
}

// drive passes messages to the core and makes the results visible to Lookup, until ctx ends.
func (c *Client) drive(ctx context.Context, s streams) error {
	c.core.Connected()
	expire, save := time.NewTicker(expireEvery), time.NewTimer(saveEvery)
	renewed := c.identityChanged()
	r, checks := newRequester(c), newChecker(c, save)
	var pace pacer
	defer expire.Stop()
	defer save.Stop()
	for {
		r.homeQueue = append(r.homeQueue, c.core.TakeHomeRequests()...)
		wantedChanged, reported := c.wanted.changed, c.reported
		if r.isBusy() {
			wantedChanged, reported = nil, nil // they wait, so the queues are bounded
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-checks.done:
			r.answer(checks.batch, checks.finish(err))
		case s.watch.takes(r.queue) <- r.queue:
			r.queue = nil
		case s.home.takes(r.homeQueue) <- r.homeQueue:
			r.homeQueue = nil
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
			c.core.ReviewOutdated(time.Now())
			r.tick()
		case e := <-c.home.events:
			if c.stepNode(e) {
				pace.hurry(time.Now())
			}
		case <-c.ticks():
			c.core.Tick(time.Now())
		case result := <-c.probes.results:
			c.probed(result)
		case <-c.probes.due():
		case msg := <-s.home.messages:
			if err := s.home.drain(msg, func(msg *routerv1.WatchResponse, now time.Time) { c.stepHome(r, msg, now) }); err != nil {
				return err
			}
		case msg := <-s.watch.messages:
			if !c.staleSince.IsZero() {
				c.setErr(nil)
				c.setStale(time.Time{})
				c.answered = true
				c.cfg.Logger.Info("receiving machines from a router", "client", c.cfg.Client)
			}
			if err := s.watch.drain(msg, func(msg *routerv1.WatchResponse, now time.Time) { c.step(r, msg, now) }); err != nil {
				return err
			}
			if c.core.TakeRestart() {
				return errRegionRemoved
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

// step processes a message of Watch.
func (c *Client) step(r *requester, msg *routerv1.WatchResponse, now time.Time) {
	c.metrics.messages.Inc()
	if !r.stepRoutes(msg) && r.accepts(msg) {
		c.core.Step(msg, now)
	}
	if msg.GetRegionList() != nil {
		wakeup.Send(c.home.relist)
	}
}

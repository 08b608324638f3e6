package catalog

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/zeebo/xxh3"
	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	listEvery     = 30 * time.Second // between two requests for the list of regions, at most
	listTime      = 5 * time.Second
	stableSession = 10 * time.Second // a session that lasted this long resets the backoff
)

var errRelist = errors.New("the catalog needs the router's lists again")

// Run connects to one router at a time until ctx ends, and then writes the last-good file.
// It returns nil when ctx ends. Let it return before the process ends: otherwise the rows on trial count as
// the cause of a death.
func (c *Client) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	if c.identity != nil {
		g.Go(func() error { return c.identity.Run(ctx) })
		g.Go(func() error {
			c.revoked.Run(ctx, c.cfg.routers().Current)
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
	if c.cfg.probes() {
		g.Go(func() error { return c.probes.run(ctx) })
	}
	g.Go(func() error { return c.counts.Run(ctx) })
	g.Go(func() error { return c.sendCounts(ctx) })
	g.Go(func() error {
		c.askForAdmission(ctx)
		return nil
	})
	g.Go(func() error {
		c.follow(ctx)
		return nil
	})
	g.Go(func() error {
		c.drive(ctx)
		return nil
	})
	return g.Wait()
}

// follow connects to one router after the other, until ctx ends.
func (c *Client) follow(ctx context.Context) {
	wait := backoff.New(backoff.Config{Base: 100 * time.Millisecond, Max: 5 * time.Second}, rand.Uint64())
	for addr := range c.cfg.routers().Cycle(ctx, c.routerOrder) {
		begun := time.Now()
		err := errRelist
		for errors.Is(err, errRelist) {
			err = c.session(ctx, addr)
			c.do(ctx, func(d *driver) { d.lose(addr, err) })
		}
		if time.Since(begun) > stableSession {
			wait.Reset()
		}
		if backoff.Wait(ctx, wait.Next()) != nil {
			return
		}
	}
}

// routerOrder returns the order in which to try n routers. It differs between proxies, and
// stays over a restart, so a proxy that has died in a trial returns to the router that waits for it.
func (c *Client) routerOrder(n int) []int {
	host, _ := os.Hostname() // without it the order is only less even
	name := c.cfg.Client
	if c.identity != nil {
		name += "\x00" + c.identity.ID().Name
	}
	return rand.New(rand.NewPCG(xxh3.HashString(host), xxh3.HashString(name))).Perm(n)
}

// session connects to one router, and serves its stream until that ends.
func (c *Client) session(ctx context.Context, addr string) error {
	l, err := c.openLink(ctx, addr)
	if err != nil {
		return err
	}
	defer l.close()
	running, end := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer end(nil)
	if c.cfg.Home != "" {
		helpers.Go(func() { c.home.followGateways(running, routerv1.NewRouterServiceClient(l.conn)) })
	}
	p := newPipe()
	c.do(ctx, func(d *driver) { d.connect(addr, p, end) })
	err = l.run(running, p, func() bool { return ctx.Err() != nil })
	return cmp.Or(context.Cause(running), err)
}

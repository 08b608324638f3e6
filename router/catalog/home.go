package catalog

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/homewatch"
)

// homeLink connects a catalog to a node of its home. It is zero without a home.
type homeLink struct {
	region  string
	watcher *homewatch.Watcher
	events  chan []core.NodeEvent // of size 1: further events gather in the watcher
	relist  chan struct{}         // of size 1: the regions have changed, so the home may have its first gateway
	restart chan struct{}         // of size 1: the node must list its machines anew

	direct, settled, unready atomic.Bool
}

// Direct reports whether the catalog hears only a node of its home, because no router answers.
func (c *Client) Direct() bool { return c.home.direct.Load() }

// HomeUnreachable reports whether the catalog has tried all known nodes of its home, and none answers.
// Changes then arrive only through a router.
func (c *Client) HomeUnreachable() bool { return c.home.watcher != nil && c.home.watcher.Lost() }

// HomeUnready reports whether the only nodes of its home that the catalog reaches are not ready. A
// router that sees the home is then the source of its machines.
func (c *Client) HomeUnready() bool { return c.home.unready.Load() }

// HomeNodes returns the known gRPC addresses of the home's nodes, or none without a home.
func (c *Client) HomeNodes() []string {
	if c.home.watcher == nil {
		return nil
	}
	return c.home.watcher.Book.DialOrder()
}

// Settled reports whether a catalog with a home has stopped waiting for other regions: its home was
// covered, and the others have had 10 s since the start of Run. Answers may still be incomplete.
func (c *Client) Settled() bool { return c.home.settled.Load() }

// openHome prepares the watch of the home. nodes must accept only the nodes of the home.
func (c *Client) openHome(nodes *tls.Config) {
	cfg := c.cfg
	c.home.region = cfg.Home
	c.home.events = make(chan []core.NodeEvent, 1)
	c.home.relist = make(chan struct{}, 1)
	c.home.restart = make(chan struct{}, 1)
	c.home.watcher = &homewatch.Watcher{
		Book: homewatch.OpenBook(cfg.Dir, cfg.Home, cfg.HomeNodes, cfg.Logger), Client: cfg.Client, Logger: cfg.Logger,
		TLS: nodes, Dial: dial, Guard: cfg.Guard,
		AllApps: cfg.AllApps, Apps: c.wanted.all, AppsChanged: c.wanted.changedForHome, Events: c.home.events, Relist: c.home.restart,
	}
	c.core.Home.SetHosts(c.home.watcher.Book.Hosts())
	if !cfg.NoCanary { // otherwise it is no proxy
		c.home.watcher.Answer = c.answer
	}
}

// followGateways regularly asks a router for the gateways of the home, until ctx ends.
func (h *homeLink) followGateways(ctx context.Context, router routerv1.RouterServiceClient) {
	for soon := 250 * time.Millisecond; ; soon = min(2*soon, listEvery) {
		call, cancel := context.WithTimeout(ctx, listTime)
		resp, _ := router.ListRegions(call, &routerv1.ListRegionsRequest{}) // a failure is like an empty list
		cancel()
		pause := listEvery
		if !h.learnGateways(resp.GetRegions()) {
			pause = soon
		}
		select {
		case <-time.After(pause - rand.N(pause/2)): // proxies that connected together do not ask together
		case <-h.relist:
		case <-ctx.Done():
			return
		}
	}
}

// learnGateways takes the addresses of the home's gateways from a router's list of regions, and reports
// whether it has any.
func (h *homeLink) learnGateways(list []*routerv1.RegionInfo) bool {
	for _, r := range list {
		if r.GetRegion() == h.region {
			h.watcher.Book.FromRouter(r.GetGateways())
			return len(r.GetGateways()) > 0
		}
	}
	return false
}

// ticks returns the channel of the core's ticks, or nil while it needs none.
func (d *driver) ticks() <-chan time.Time {
	if !d.core.NeedsTick() {
		return nil
	}
	return d.ticker.C
}

// stepNode processes events of the home, and those that wait behind them. It reports whether one has a machine that fails.
func (d *driver) stepNode(events []core.NodeEvent) (fails bool) {
	if more := d.catalog.home.events; len(more) > 0 {
		events = append(events, <-more...)
	}
	for _, e := range events {
		d.core.Home.StepNode(e, time.Now())
		fails = fails || e.Kind == core.NodeChange && slices.ContainsFunc(e.Rows, isFailing)
	}
	return fails
}

func isFailing(row core.NodeRow) bool {
	return row.Machine.GetHealth() == regionv1.HealthStatus_HEALTH_STATUS_FAILING
}

// showHome updates the results of Direct, HomeUnready and Settled.
func (c *Client) showHome() {
	c.home.unready.Store(c.core.Home.Fallback() == core.NoReadyNode)
	c.home.settled.Store(c.core.Home.Settled())
	direct := c.core.Home.Direct()
	if c.home.direct.Swap(direct) == direct {
		return
	}
	if direct {
		c.answered = true
		c.metrics.direct.Set(1)
		c.cfg.Logger.Warn("no router answers: only the home region's machines are current", "region", c.cfg.Home)
	} else {
		c.metrics.direct.Set(0)
	}
	c.notify()
}

package router

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/rpc"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
	"github.com/firebreak-dev/firebreak/router/watch"
)

const (
	switchCheckEvery = time.Second // between two looks at the control file's no_canary
	maxFailureBytes  = 256
)

// canaries drives the router's canary.Core. Safe for concurrent use.
type canaries struct {
	// Set by newCanaries, then constant.
	disabled    bool        // by the configuration
	switchedOff func() bool // by the control file
	start       time.Time   // zero of the core's clock
	obey        func(fleet.Region)
	log         *slog.Logger
	metrics     *metrics
	earlier     chan struct{} // of size 1: the core wants Advance before timerAt

	// A region holds its own lock while it takes mu, so that its notes and orders stay in
	// order. No I/O is done and no other lock is taken while mu is held.
	mu        sync.Mutex
	core      *canary.Core
	notifiers map[canary.Watcher]*notifier
	timerAt   time.Duration
}

// effects is what remains to be done after a call of the core, without any lock.
type effects struct {
	wake    []*notifier
	regions []fleet.Region // that have orders
	events  []canary.Event
}

// newCanaries initializes c, whose constant fields are set.
func newCanaries(c *canaries) *canaries {
	c.earlier, c.core, c.notifiers = make(chan struct{}, 1), canary.New(), map[canary.Watcher]*notifier{}
	c.core.SetOff(c.disabled || c.switchedOff())
	return c
}

// run keeps the core's time until ctx ends.
func (c *canaries) run(ctx context.Context) error {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-c.earlier:
		}
		off := c.disabled || c.switchedOff()
		var wait time.Duration
		c.do(func(core *canary.Core) {
			core.SetOff(off)
			now := time.Since(c.start)
			c.timerAt = min(core.Next(), now+switchCheckEvery)
			wait = c.timerAt - now
		})
		t.Reset(wait)
	}
}

// do calls fn with the core, and carries out the effects.
func (c *canaries) do(fn func(*canary.Core)) { c.carryOut(c.locked(fn)) }

func (c *canaries) locked(fn func(*canary.Core)) (e effects) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.core.Advance(time.Since(c.start))
	fn(c.core)
	for _, id := range c.core.TakeToWake() {
		if n := c.notifiers[id]; n != nil {
			e.wake = append(e.wake, n)
		}
	}
	e.regions, e.events = c.core.TakeOrdered(), c.core.TakeEvents()
	if next := c.core.Next(); next < c.timerAt {
		c.timerAt = next
		select {
		case c.earlier <- struct{}{}:
		default:
		}
	}
	return e
}

func (c *canaries) carryOut(e effects) {
	for _, n := range e.wake {
		n.batchDue.Store(true)
		n.wake()
	}
	for _, region := range e.regions {
		c.obey(region)
	}
	for _, event := range e.events {
		c.logEvent(event)
	}
}

func (c *canaries) logEvent(e canary.Event) {
	attrs := func(h *canary.Hold) []any {
		return []any{"region", h.Region, "node", h.Worker, "machine", h.ID, "app", h.App, "scope", h.Scope, "proxies", h.Proxies[:]}
	}
	switch {
	case e.Began != nil:
		c.log.Error("two proxies fell with the same row: changes are held", attrs(e.Began)...)
	case e.Ended != nil:
		c.log.Info("hold is over", attrs(e.Ended)...)
	default:
		c.metrics.falls.Inc()
		c.log.Warn("canary fell: another proxy tries its rows", "client", e.Fell, "rows", e.Rows, "because", e.Why)
	}
}

// exchange gives the core a region's notes, and returns the region's orders. The caller holds
// the region's lock, and carries out the effects after it.
func (c *canaries) exchange(region fleet.Region, notes []canary.Note) (orders []canary.Order, e effects) {
	if c.disabled {
		return nil, e
	}
	e = c.locked(func(core *canary.Core) {
		for _, n := range notes {
			core.Note(n)
		}
		orders = core.Orders(region)
	})
	return orders, e
}

// orders returns a region's orders. The caller holds the region's lock.
func (c *canaries) orders(region fleet.Region) []canary.Order {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.core.Orders(region)
}

// join adds the watch of a client, under the name in its certificate.
func (c *canaries) join(ctx context.Context, hello *routerv1.WatchHello, n *notifier) (id canary.Watcher) {
	h := canary.Hello{Patience: time.Duration(hello.GetAnswerWithinMs()) * time.Millisecond, Checks: hello.GetChecks()}
	if watch.RoleOf(hello) == watch.Answering {
		peer, _ := rpc.PeerID(ctx)
		h.Name = peer.Name
	}
	c.do(func(core *canary.Core) {
		id = core.Join(h)
		c.notifiers[id] = n
	})
	return id
}

func (c *canaries) leave(id canary.Watcher, goodbye bool) {
	c.do(func(core *canary.Core) {
		delete(c.notifiers, id)
		core.Leave(id, goodbye)
	})
}

func (c *canaries) take(id canary.Watcher) (b canary.Batch) {
	c.do(func(core *canary.Core) { b = core.Take(id) })
	return b
}

func (c *canaries) answer(id canary.Watcher, a *routerv1.BatchAnswer) {
	failure := oneLine(a.GetFailure(), maxFailureBytes)
	c.do(func(core *canary.Core) { core.Answer(id, a.GetBatch(), failure) })
}

// counts returns the number of proxies that are ready, and of holds that are not denied.
func (c *canaries) counts() (ready, holds int) {
	c.do(func(core *canary.Core) {
		for _, p := range core.Proxies() {
			if p.State == canary.Ready && !core.Off() {
				ready++
			}
		}
		for _, h := range core.Holds() {
			if !h.Denied {
				holds++
			}
		}
	})
	return ready, holds
}

package catalog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// driver owns the core while Run runs. It passes events to the core, and makes the results visible to Lookup.
type driver struct {
	catalog *Client
	core    *core.Core
	router  *requester // nil without a stream
	others  otherRouters
	checker *checker
	pace    pacer
	ticker  *time.Ticker      // for the core
	said    map[string]string // last error by router, so that a lasting problem is logged once
}

// do calls fn in the driver's goroutine, and waits for it. It does nothing once ctx has ended.
func (c *Client) do(ctx context.Context, fn func(*driver)) {
	if ctx.Err() != nil {
		return
	}
	done := make(chan struct{})
	call := func(d *driver) {
		fn(d)
		close(done)
	}
	select {
	case c.calls <- call:
		<-done
	case <-ctx.Done():
	}
}

// drive runs a driver until ctx ends, and then writes the files.
func (c *Client) drive(ctx context.Context) {
	d := &driver{
		catalog: c, core: c.core, checker: newChecker(c), others: otherRouters{catalog: c},
		ticker: time.NewTicker(core.TickEvery), said: map[string]string{},
	}
	defer d.ticker.Stop()
	c.journal.open(c.cfg.Dir)
	c.core.Tick(time.Now())
	d.checker.notePauses()
	d.run(ctx)
	c.core.Trials.Stop()
	c.journal.write() // at once, because a supervisor may not wait for the rest
	if c.staleSince.IsZero() {
		c.setStale(time.Now())
	}
	c.files.save(c.encode())
	c.files.wait()
	c.probes.wait()
	d.others.wait()
}

func (d *driver) run(ctx context.Context) {
	c := d.catalog
	expire := time.NewTicker(expireEvery)
	defer expire.Stop()
	saves := saver{timer: time.NewTimer(saveEvery)}
	renewed := c.identityChanged()
	for ctx.Err() == nil {
		r := d.router
		d.others.update(ctx)
		stream, wantedChanged, reported := r.inputs()
		select {
		case <-ctx.Done():
			return
		case call := <-c.calls:
			call(d)
		case result := <-d.checker.done:
			if ctx.Err() != nil { // that may have failed the check
				return
			}
			d.checker.finish(result)
		case <-d.checker.timer.C:
			d.checker.tick()
		case <-c.paused:
			d.checker.notePauses()
		case stream.takes(r.pending()) <- r.pending():
			r.queue = nil
		case <-wantedChanged:
			r.update(c.wanted.takeChanged())
		case <-reported:
			r.report()
		case <-renewed:
			renewed = c.identityChanged()
			wakeup.Send(c.reported)
		case <-c.lockedOut:
			c.readLockedOut()
		case <-expire.C:
			d.expire()
		case e := <-c.home.events:
			if d.stepNode(e) {
				d.pace.hurry(time.Now())
			}
		case <-d.ticks():
			d.core.Tick(time.Now())
		case result := <-c.probes.results:
			c.probes.finish(result)
		case <-c.probes.due():
		case msg := <-stream.messages:
			d.receive(msg)
		case <-saves.timer.C:
			saves.save(c)
		case <-d.pace.over:
			d.pace.over = nil
		}
		d.settle(ctx)
	}
}

// settle does what follows from an event.
func (d *driver) settle(ctx context.Context) {
	c := d.catalog
	if d.core.Home.TakeRelist() {
		wakeup.Send(c.home.restart)
	}
	if d.router != nil && d.core.NeedsRestart() {
		d.router.end(errRelist)
	}
	if d.pace.over == nil {
		c.install()
		d.pace.spend(d.core.Work(), time.Now())
		d.checker.start(ctx)
		d.router.installed()
	}
	d.router.answerTrials()
}

func (d *driver) expire() {
	c := d.catalog
	d.others.outdated = true
	if d.router == nil {
		return
	}
	c.wanted.expire(time.Now(), c.hasMachines)
	d.core.Scope.ExpireHomeApps(time.Now())
	d.router.tick()
}

// connect must be called when a router has accepted a stream. end ends it.
func (d *driver) connect(addr string, p pipe, end func(error)) {
	d.core.Connected()
	d.router = newRequester(d.catalog, addr, p, end)
}

// lose must be called when a router's stream has ended, or could not be opened.
func (d *driver) lose(addr string, err error) {
	c := d.catalog
	if c.staleSince.IsZero() { // it was connected
		clear(d.said)
		c.setStale(time.Now())
	}
	if d.router != nil || len(d.said) == 0 { // further failures tell the core nothing
		d.core.Lost(time.Now())
		c.install()
	}
	d.router.close()
	d.router = nil
	if errors.Is(err, errRelist) {
		return
	}
	d.others.follow("")
	c.metrics.failovers.Inc()
	c.setErr(fmt.Errorf("router %s: %w", addr, err))
	if text := err.Error(); d.said[addr] != text {
		d.said[addr] = text
		c.cfg.Logger.Warn("lost the connection to a router", "peer", addr, "err", err)
	}
}

// receive processes a message of the router, and those that wait behind it.
func (d *driver) receive(first *routerv1.WatchResponse) {
	c := d.catalog
	r := d.router
	if !c.staleSince.IsZero() {
		c.setErr(nil)
		c.setStale(time.Time{})
		c.answered = true
		d.others.follow(r.address)
		c.cfg.Logger.Info("receiving machines from a router", "client", c.cfg.Client)
	}
	err := r.stream.drain(first, func(msg *routerv1.WatchResponse, now time.Time) {
		c.metrics.messages.Inc()
		switch {
		case r.asker != nil && r.asker.Step(msg), r.stepRoutes(msg):
		case msg.GetOtherRouters() != nil:
			d.others.learn(msg.GetOtherRouters().GetAddresses())
		case r.accepts(msg):
			d.core.Step(msg, now)
		}
		if msg.GetRegionList() != nil {
			wakeup.Send(c.home.relist)
		}
	})
	if err != nil {
		r.end(err)
		r.stream = pipe{} // a later message would leave a gap
	}
}

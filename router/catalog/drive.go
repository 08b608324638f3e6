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
	*Client
	router  *requester // nil without a stream
	others  otherRouters
	checker *checker
	pace    pacer
	ticker  *time.Ticker      // for the core
	said    map[string]string // last error by router, so that a lasting problem is logged once
}

// do calls fn in the driver's goroutine, and waits for it. It does nothing once ctx has ended.
func (c *Client) do(ctx context.Context, fn func(*driver)) {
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
	d := &driver{Client: c, checker: newChecker(c), others: otherRouters{catalog: c}, ticker: time.NewTicker(core.TickEvery), said: map[string]string{}}
	defer d.ticker.Stop()
	c.beginJournal()
	c.core.Tick(time.Now())
	d.checker.notePauses()
	d.run(ctx)
	d.others.stop()
	if c.staleSince.IsZero() {
		c.setStale(time.Now())
	}
	c.core.Trials.Stop()
	c.writeJournal()
	c.closeProbes()
	c.save(c.encode())
	<-c.file.Idle()
	<-c.routesFile.Idle()
	<-c.marksFile.Idle()
	_ = c.journal.file.Close() // it may be nil
}

func (d *driver) run(ctx context.Context) {
	expire := time.NewTicker(expireEvery)
	defer expire.Stop()
	files := saver{timer: time.NewTimer(saveEvery)}
	renewed := d.identityChanged()
	for ctx.Err() == nil {
		r := d.router
		d.others.update(ctx)
		stream, wantedChanged, reported := r.inputs()
		select {
		case <-ctx.Done():
			return
		case call := <-d.calls:
			call(d)
		case result := <-d.checker.done:
			if ctx.Err() != nil { // that may have failed the check
				return
			}
			d.checker.finish(result)
		case <-d.checker.timer.C:
			d.checker.tick()
		case <-d.paused:
			d.checker.notePauses()
		case stream.takes(r.pending()) <- r.pending():
			r.queue = nil
		case <-wantedChanged:
			r.update(d.wanted.takeChanged())
		case <-reported:
			r.report()
		case <-renewed:
			renewed = d.identityChanged()
			wakeup.Send(d.reported)
		case <-expire.C:
			d.expire()
		case e := <-d.home.events:
			if d.stepNode(e) {
				d.pace.hurry(time.Now())
			}
		case <-d.ticks():
			d.core.Tick(time.Now())
		case result := <-d.probes.results:
			d.probed(result)
		case <-d.probes.due():
		case msg := <-stream.messages:
			d.receive(msg)
		case <-files.timer.C:
			files.save(d.Client)
		case <-d.pace.over:
			d.pace.over = nil
		}
		d.settle(ctx)
	}
}

// settle does what follows from an event.
func (d *driver) settle(ctx context.Context) {
	if d.core.Home.TakeRelist() {
		wakeup.Send(d.home.restart)
	}
	if d.router != nil && d.core.NeedsRestart() {
		d.router.end(errRelist)
	}
	if d.pace.over == nil {
		d.install()
		d.pace.spend(d.core.Work(), time.Now())
		d.checker.start(ctx)
		d.router.installed()
	}
	d.router.answerTrials()
}

func (d *driver) expire() {
	d.others.outdated = true
	if d.router == nil {
		return
	}
	d.wanted.expire(time.Now(), d.hasMachines)
	d.core.ExpireHomeApps(time.Now())
	d.router.tick()
}

// connect must be called when a router has accepted a stream. end ends it.
func (d *driver) connect(addr string, p pipe, end func(error)) {
	d.core.Connected()
	d.router = newRequester(d.Client, addr, p, end)
}

// lose must be called when a router's stream has ended, or could not be opened.
func (d *driver) lose(addr string, err error) {
	if d.staleSince.IsZero() { // it was connected
		clear(d.said)
		d.setStale(time.Now())
	}
	if d.router != nil || len(d.said) == 0 { // further failures tell the core nothing
		d.core.Lost(time.Now())
		d.install()
	}
	d.router.close()
	d.router = nil
	if errors.Is(err, errRelist) {
		return
	}
	d.others.follow("")
	d.metrics.failovers.Inc()
	d.setErr(fmt.Errorf("router %s: %w", addr, err))
	if text := err.Error(); d.said[addr] != text {
		d.said[addr] = text
		d.cfg.Logger.Warn("lost the connection to a router", "peer", addr, "err", err)
	}
}

// receive processes a message of the router, and those that wait behind it.
func (d *driver) receive(first *routerv1.WatchResponse) {
	r := d.router
	if !d.staleSince.IsZero() {
		d.setErr(nil)
		d.setStale(time.Time{})
		d.answered = true
		d.others.follow(r.address)
		d.cfg.Logger.Info("receiving machines from a router", "client", d.cfg.Client)
	}
	err := r.stream.drain(first, func(msg *routerv1.WatchResponse, now time.Time) {
		d.metrics.messages.Inc()
		switch {
		case r.asker != nil && r.asker.Step(msg), r.stepRoutes(msg):
		case msg.GetOtherRouters() != nil:
			d.others.learn(msg.GetOtherRouters().GetAddresses())
		case r.accepts(msg):
			d.core.Step(msg, now)
		}
		if msg.GetRegionList() != nil {
			wakeup.Send(d.home.relist)
		}
	})
	if err != nil {
		r.end(err)
		r.stream = pipe{} // a later message would leave a gap
	}
}

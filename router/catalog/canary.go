package catalog

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/internal/scope"
)

const (
	maxAliveWithin = fleet.MaxPatience
	maxFailure     = 256 // bytes of the error of Config.Alive that the router gets
)

// SetChecking says whether Config.Alive has a proxy to test now. Without one, the catalog is no
// canary. The default is true.
func (c *Client) SetChecking(checking bool) {
	if n := c.pauses.Load(); checking != (n%2 == 0) && c.pauses.CompareAndSwap(n, n+1) {
		wakeup.Send(c.reported)
	}
}

type appsOnTrialKey struct{}

// AppsOnTrial returns the apps whose changes a call of Config.Alive decides about, sorted. ctx must be
// the context of that call. The check should send a request for each of them, because a bad machine may
// hurt a proxy only when it is used. An app of the home is listed once more, about a second later. The
// list is empty if no change is on trial here. The caller must not modify it.
func AppsOnTrial(ctx context.Context) []string {
	apps, _ := ctx.Value(appsOnTrialKey{}).([]string)
	return apps
}

// checker answers the batches of one stream. It also decides when the last-good file is
// written, because the file gets only what has passed a check. Only drive uses it.
type checker struct {
	catalog  *Client
	nextSave *time.Timer
	done     chan error // of size 1: the result of the running check

	batch   core.Batch // of the last check; zero unless the router has asked
	saveDue bool       // the next check decides about a save
	file    content    // the content at the start of the running check, if it decides about a save

	pauses uint64 // Client.pauses at the start of the running check
	passed bool   // the last check of this stream has passed
	tried  Cursor // after the last change that no other proxy has checked

	// The last save that waited for no check.
	saved      Cursor    // the changes that it has
	freshUntil time.Time // without a further change, no save is needed before
}

func newChecker(c *Client, nextSave *time.Timer) *checker {
	return &checker{catalog: c, nextSave: nextSave, done: make(chan error, 1)}
}

// installed must be called after changes became visible. The next check must cover them if they came
// on trial, or directly from a node.
func (ch *checker) installed(onTrial bool) {
	if onTrial || ch.catalog.Direct() {
		ch.tried = ch.catalog.changes.last()
	}
}

// start begins the check of a batch that is installed. Nobody waits for its goroutine, as
// Config.Alive may hang for ever; but no further call begins meanwhile.
func (ch *checker) start(ctx context.Context, batch core.Batch) {
	c := ch.catalog
	ch.batch = batch
	ch.pauses = c.pauses.Load()
	if c.cfg.Home != "" && ch.passed {
		ctx = scope.UpTo(ctx, uint64(ch.tried))
	}
	ctx = context.WithValue(ctx, appsOnTrialKey{}, c.core.AppsOnTrial())
	if ch.saveDue {
		ch.file = ch.encode()
	}
	if c.cfg.Alive == nil {
		ch.done <- nil
		return
	}
	go func() {
		select {
		case c.checking <- struct{}{}:
			defer func() { <-c.checking }()
			ch.done <- c.cfg.Alive(ctx)
		case <-ctx.Done():
		}
	}()
}

// finish takes the result of a check, and returns the answer for the router, without its batch.
func (ch *checker) finish(err error) *routerv1.BatchAnswer {
	c, file := ch.catalog, ch.file
	ch.file = content{}
	c.core.EndCheck(err == nil)
	ch.passed = err == nil
	answer := &routerv1.BatchAnswer{Unchecked: ch.pauses%2 == 1 || ch.pauses != c.pauses.Load()}
	if err != nil {
		c.metrics.checks.WithLabelValues("failed").Inc()
		c.cfg.Logger.Warn("the proxy's own health check (Alive) failed", "err", err)
		if !answer.Unchecked { // the router has lost this canary already, and must take it back when it returns
			text := cmp.Or(err.Error(), "no reason given")
			answer.Failure = strings.ToValidUTF8(text[:min(len(text), maxFailure)], "?")
		}
		return answer
	}
	c.metrics.checks.WithLabelValues("ok").Inc()
	c.save(file)
	return answer
}

// save writes the last-good file: at once, or after the next check if a change is on trial.
func (ch *checker) save() {
	c := ch.catalog
	ch.saveDue = c.core.OnTrial()
	switch changes := c.changes.last(); {
	case !ch.saveDue && (changes != ch.saved || !time.Now().Before(ch.freshUntil)):
		ch.file = content{} // it is older
		data := ch.encode()
		ch.saved, ch.freshUntil = changes, time.Now().Add(time.Duration(data.size())*time.Second/idleSaveRate)
		c.save(data)
		return
	case ch.saveDue && (ch.batch == core.Batch{} || c.Direct()): // the change did not come from this router, which may never ask
		c.core.AskCheck()
	}
	ch.nextSave.Reset(saveEvery)
}

// encode returns the content of the file. The time until the next save grows with its cost and size.
func (ch *checker) encode() content {
	begun := time.Now()
	data := ch.catalog.encode()
	ch.saveDue = false
	ch.nextSave.Reset(max(statefile.Pause(saveEvery, time.Since(begun)), time.Duration(data.size())*time.Second/statefile.LargeRate))
	return data
}

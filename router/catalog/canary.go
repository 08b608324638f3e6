package catalog

import (
	"cmp"
	"context"
	"strings"
	"time"

	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
	"github.com/firebreak-dev/firebreak/router/canary"
)

const (
	maxAliveWithin = canary.MaxPatience
	maxFailure     = 256 // bytes of the error of Config.Alive that the router gets
)

// checker answers the batches of one stream. It also decides when the last-good file is
// written, because the file gets only what has passed a check. Only drive uses it.
type checker struct {
	catalog  *Client
	nextSave *time.Timer
	done     chan error // of size 1: the result of the running check

	batch   uint64 // of the last check; 0 until the router has asked
	saveDue bool   // the next check decides about a save
	file    []byte // the content at the start of the running check, if it decides about a save
}

func newChecker(c *Client, nextSave *time.Timer) *checker {
	return &checker{catalog: c, nextSave: nextSave, done: make(chan error, 1)}
}

// start begins the check of a batch that is installed. Nobody waits for its goroutine, as
// Config.Alive may hang for ever; but no further call begins meanwhile.
func (k *checker) start(ctx context.Context, batch uint64) {
	c := k.catalog
	if k.batch = batch; k.saveDue {
		k.file = k.encode()
	}
	if c.cfg.Alive == nil {
		k.done <- nil
		return
	}
	go func() {
		select {
		case c.checking <- struct{}{}:
			defer func() { <-c.checking }()
			k.done <- c.cfg.Alive(ctx)
		case <-ctx.Done():
		}
	}()
}

// finish takes the result of a check, and returns the answer for the router.
func (k *checker) finish(err error, files chan []byte) *routerv1.BatchAnswer {
	c, file := k.catalog, k.file
	k.file = nil
	c.core.EndCheck(err == nil)
	if err != nil {
		c.metrics.checks.WithLabelValues("failed").Inc()
		c.cfg.Logger.Warn("the proxy's check failed", "err", err)
		text := cmp.Or(err.Error(), "no reason")
		return &routerv1.BatchAnswer{Batch: k.batch, Failure: strings.ToValidUTF8(text[:min(len(text), maxFailure)], "?")}
	}
	c.metrics.checks.WithLabelValues("ok").Inc()
	offerFile(files, file)
	return &routerv1.BatchAnswer{Batch: k.batch}
}

// save writes the last-good file: at once, or after the next check if a change is on trial.
func (k *checker) save(files chan []byte) {
	if k.saveDue = k.catalog.core.OnTrial(); !k.saveDue {
		k.file = nil // it is older
		offerFile(files, k.encode())
		return
	}
	if k.batch == 0 { // the change came from another router, and this one may never ask
		k.catalog.core.AskCheck()
	}
	k.nextSave.Reset(saveEvery)
}

// encode returns the content of the file. The time until the next save grows with its cost.
func (k *checker) encode() []byte {
	begun := time.Now()
	data := k.catalog.encode()
	k.saveDue = false
	k.nextSave.Reset(max(saveEvery, 20*time.Since(begun)))
	return data
}

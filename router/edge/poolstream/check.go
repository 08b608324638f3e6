package poolstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const (
	// crashCountsFor is how long a canary whose stream broke just after a change still fails checks. The
	// catalog would otherwise keep that change as a good one, before the router has taken it back.
	crashCountsFor = time.Second

	// HungAfter is how long a canary may owe an answer. A router raises its alarm after the same time.
	HungAfter = 15 * time.Second

	loadWithin = 1500 * time.Millisecond // catalog.Config.Loaded has 2 s
)

// Alive suits catalog.Config.Alive. It returns once every canary has answered a new check, or one has failed it.
func (s *Server) Alive(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, c := range s.connected() {
		if c.checks != nil {
			g.Go(func() error { return c.checks.ask(catalog.AppsOnTrial(ctx)).wait(ctx) })
		}
	}
	return g.Wait()
}

// Hung returns an error if a canary has not answered a check for HungAfter.
func (s *Server) Hung() error {
	for _, c := range s.connected() {
		if c.checks != nil && c.checks.owedFor() >= HungAfter {
			return fmt.Errorf("proxy %q hangs: it has not answered its check for %v. Restart it", c.name, HungAfter)
		}
	}
	return nil
}

// Loaded returns nil if every client has what the catalog shows now. A canary must confirm that. For
// another client, it is enough that the changes are sent.
func (s *Server) Loaded(ctx context.Context) error {
	due := progress.Due(ctx, s.cfg.Catalog)
	ctx, cancel := context.WithTimeout(ctx, loadWithin)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	for _, c := range s.connected() {
		g.Go(func() error { return c.loaded(ctx, due) })
	}
	return g.Wait()
}

func (c *client) loaded(ctx context.Context, due catalog.Cursor) (err error) {
	if c.checks != nil {
		err = c.checks.ask(nil).wait(ctx)
	} else {
		_, err = c.sent.Wait(ctx, due)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("its proxy %q does not take its updates", c.name)
	}
	return err
}

// check is one question to a canary.
type check struct {
	id      uint64
	asked   time.Time
	onTrial map[string]struct{} // apps
	done    chan struct{}       // closed once err is set
	err     error
}

// finish sets the result. c may be nil.
func (c *check) finish(err error) {
	if c != nil {
		c.err = err
		close(c.done)
	}
}

func (c *check) wait(ctx context.Context) error {
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checks are the checks of one canary, which gets one at a time. Safe for concurrent use.
type checks struct {
	// Set by newChecks, then constant.
	client string
	due    chan struct{} // of size 1: take may have something

	mu     sync.Mutex
	lastID uint64
	open   *check // sent, and not answered; nil for none
	next   *check // not sent yet; nil for none; after end, it has the result of all further checks
}

func newChecks(client string) *checks { return &checks{client: client, due: make(chan struct{}, 1)} }

// ask returns a check that is not sent yet. All callers share it until it is.
func (c *checks) ask(onTrial []string) *check {
	defer wakeup.Send(c.due)
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.nextLocked()
	for _, app := range onTrial {
		next.onTrial[app] = struct{}{}
	}
	return next
}

func (c *checks) nextLocked() *check {
	if c.next == nil {
		c.lastID++
		c.next = &check{id: c.lastID, asked: time.Now(), onTrial: map[string]struct{}{}, done: make(chan struct{})}
	}
	return c.next
}

// wakeup returns the channel that says when to call take. c may be nil.
func (c *checks) wakeup() <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.due
}

// take returns the check to send now, or nil. It must not be called after end. c may be nil.
func (c *checks) take() *check {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil {
		return nil
	}
	c.open = c.next
	c.next = nil
	return c.open
}

// answer finishes the open check. It ignores an answer to any other.
func (c *checks) answer(a *poolv1.Answer) {
	var err error
	if a.GetFailure() != "" {
		err = fmt.Errorf("proxy %q: %s", c.client, shorten(a.GetFailure()))
	}
	defer wakeup.Send(c.due)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open != nil && c.open.id == a.GetCheck() {
		c.open.finish(err)
		c.open = nil
	}
}

// isAwaited reports whether a check has no answer.
func (c *checks) isAwaited() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.open != nil || c.next != nil
}

// owedFor returns the age of the oldest check without an answer, or zero.
func (c *checks) owedFor() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if oldest := cmp.Or(c.open, c.next); oldest != nil {
		return time.Since(oldest.asked)
	}
	return 0
}

// end finishes the open check and all later ones with err.
func (c *checks) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open.finish(err)
	c.open = nil
	c.nextLocked().finish(err)
}

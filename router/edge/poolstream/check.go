package poolstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const loadWithin = 1500 * time.Millisecond // catalog.Config.Loaded has 2 s

// Alive returns once every canary has answered a new check, or one has failed it. It fails while TakeCrash
// has something. tested are the apps on trial of which some canary had a pool when it answered.
func (s *Server) Alive(ctx context.Context, onTrial []string) (tested map[string]bool, err error) {
	if crash := s.crash.Load(); crash != nil {
		return nil, *crash
	}
	g, ctx := errgroup.WithContext(ctx)
	var asked []*check
	for _, c := range s.connected() {
		if c.checks != nil {
			one := c.checks.askTrial(onTrial)
			asked = append(asked, one)
			g.Go(func() error { return one.wait(ctx) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	tested = map[string]bool{}
	for _, c := range asked {
		maps.Copy(tested, c.tested)
	}
	return tested, nil
}

// TakeCrash returns an error if a canary's stream has broken since the last call.
func (s *Server) TakeCrash() error {
	if crash := s.crash.Swap(nil); crash != nil {
		return *crash
	}
	return nil
}

// Hung returns an error if a canary has not answered a check for patience.Alarm.
func (s *Server) Hung() error {
	for _, c := range s.connected() {
		if c.checks != nil && c.checks.owedFor() >= patience.Alarm {
			return fmt.Errorf("proxy %q hangs: it has not answered its check for %v. Restart it", c.name, patience.Alarm)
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
		err = c.checks.ask().wait(ctx)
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
	onTrial map[string]struct{} // apps; nil unless Alive has asked
	done    chan struct{}       // closed once err and tested are set
	err     error
	tested  map[string]bool // the apps of the pools that it named; nil without an answer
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
	open   *check          // sent, and not answered; nil for none
	named  map[string]bool // the apps of the pools that open names
	next   *check          // not sent yet; nil for none; after end, it has the result of all further checks
}

func newChecks(client string) *checks { return &checks{client: client, due: make(chan struct{}, 1)} }

// ask returns a check that is not sent yet. All callers share it until it is.
func (c *checks) ask() *check {
	defer wakeup.Send(c.due)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nextLocked()
}

// askTrial is ask for a check that has all apps on trial, which may be none.
func (c *checks) askTrial(onTrial []string) *check {
	defer wakeup.Send(c.due)
	c.mu.Lock()
	defer c.mu.Unlock()
	next := c.nextLocked()
	next.onTrial = make(map[string]struct{}, len(onTrial))
	for _, app := range onTrial {
		next.onTrial[app] = struct{}{}
	}
	return next
}

// setNamed says which apps the answer to the open check tests.
func (c *checks) setNamed(apps map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.named = apps
}

func (c *checks) nextLocked() *check {
	if c.next == nil {
		c.lastID++
		c.next = &check{id: c.lastID, asked: time.Now(), done: make(chan struct{})}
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
	c.named = nil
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
		c.open.tested = c.named
		c.open.finish(err)
		c.open = nil
	}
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

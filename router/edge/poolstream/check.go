package poolstream

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const (
	// crashCountsFor is how long a canary whose stream broke just after a change still fails checks. A proxy
	// can crash before the check of that change begins.
	crashCountsFor = time.Second

	loadWithin = 1500 * time.Millisecond // catalog.Config.Loaded has 2 s
)

// Alive suits catalog.Config.Alive. It returns once every canary has answered a new check, or one has failed it.
func (s *Server) Alive(ctx context.Context) error {
	asked := map[*checks]catalog.Cursor{}
	for _, c := range s.connected() {
		if c.checks != nil {
			asked[c.checks] = c.checks.ask(catalog.AppsOnTrial(ctx))
		}
	}
	for checks, id := range asked {
		if _, err := checks.answered.Wait(ctx, id); err != nil {
			return err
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
	for _, c := range s.connected() {
		mark, cursor := &c.sent, due
		if c.checks != nil {
			mark, cursor = &c.checks.answered, c.checks.ask(nil)
		}
		switch reached, err := mark.Wait(ctx, cursor); {
		case !reached:
			return fmt.Errorf("its proxy %q does not take its updates", c.name)
		case err != nil:
			return err
		}
	}
	return nil
}

// checks are the checks of one canary. Their ids count up from 1. Safe for concurrent use.
type checks struct {
	// Set by newChecks, then constant.
	client string
	asked  chan struct{} // of size 1: take has something

	answered progress.Mark // its cursor is an id

	mu         sync.Mutex
	lastAsked  uint64
	lastTaken  uint64
	lastAnswer uint64
	onTrial    map[string]struct{} // apps of the checks that are not taken
}

func newChecks(client string) *checks {
	return &checks{client: client, asked: make(chan struct{}, 1), onTrial: map[string]struct{}{}}
}

// ask asks for a check, and returns its id. Checks that wait for a slow client become one.
func (c *checks) ask(onTrial []string) catalog.Cursor {
	defer wakeup.Send(c.asked)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, app := range onTrial {
		c.onTrial[app] = struct{}{}
	}
	c.lastAsked++
	return catalog.Cursor(c.lastAsked)
}

// wakeup returns the channel that says when to call take. c may be nil.
func (c *checks) wakeup() <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.asked
}

// take returns the check to send, or the id zero. c may be nil.
func (c *checks) take() (id uint64, onTrial map[string]struct{}) {
	if c == nil {
		return 0, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastTaken == c.lastAsked {
		return 0, nil
	}
	onTrial = c.onTrial
	c.onTrial = map[string]struct{}{}
	c.lastTaken = c.lastAsked
	return c.lastTaken, onTrial
}

// answer takes an answer. It ignores one to a check that is answered, or was not sent.
func (c *checks) answer(a *poolv1.Answer) {
	var err error
	if a.GetFailure() != "" {
		err = fmt.Errorf("proxy %q: %s", c.client, shorten(a.GetFailure()))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if id := a.GetCheck(); id > c.lastAnswer && id <= c.lastTaken {
		c.lastAnswer = id
		c.answered.Set(catalog.Cursor(id), err)
	}
}

// isOpen reports whether a check has no answer.
func (c *checks) isOpen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastAnswer < c.lastAsked
}

// end answers all open and later checks with err.
func (c *checks) end(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastAnswer = uint64(progress.All)
	c.answered.Set(progress.All, err)
}

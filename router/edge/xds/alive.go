package xds

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// Alive suits catalog.Config.Alive. It returns once every client has replied to the changes
// that the catalog shows now. It fails while a client refuses a resource, whatever the cause.
//
// A client that leaves or stays silent is no failure. Any program of the host can be a client,
// and one that is stuck must not make an app wait. It is not waited for again until it replies.
func (s *Server) Alive(ctx context.Context) error { return s.alive(ctx, patience.Reply) }

func (s *Server) alive(ctx context.Context, within time.Duration) error {
	due := progress.Due(ctx, s.cfg.Catalog)
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	for _, c := range s.connected() {
		if c.silent.Load() {
			continue
		}
		switch replied, err := c.done.Wait(limited, due); {
		case ctx.Err() != nil:
			return ctx.Err()
		case !replied:
			c.silent.Store(true)
		case err != nil:
			return err
		}
	}
	return nil
}

// Tested reports whether a client that replies to its updates has a resource of an app. Call it after Alive.
func (s *Server) Tested(app string) bool {
	for _, c := range s.connected() {
		for i := range c.apps {
			if _, has := c.apps[i].Load(app); has && !c.silent.Load() {
				return true
			}
		}
	}
	return false
}

// Loaded is Alive, but a silent client is a failure.
func (s *Server) Loaded(ctx context.Context) error {
	if err := s.Alive(ctx); err != nil {
		return err
	}
	for _, c := range s.connected() {
		if c.silent.Load() {
			return errors.New("an xDS client does not reply to its updates")
		}
	}
	return nil
}

// HasClients reports whether a proxy is connected.
func (s *Server) HasClients() bool { return len(s.connected()) > 0 }

// markDone tells Alive how far the client has replied. It has heard of no change after the cursor.
func (c *client) markDone(cursor catalog.Cursor) {
	var err error
	for _, t := range types {
		sub := c.subscriptions[t.url]
		if sub == nil {
			continue
		}
		if sub.nonce == "" {
			sub.replied = sub.sent
		}
		if cursor = min(cursor, sub.replied); len(sub.refused) > 0 {
			err = fmt.Errorf("xDS client %q rejects the %s of %s: %s", c.name, t.plural, sub.refusedNames(), sub.reason)
		}
	}
	if r := c.routes; r != nil && r.waitsFor == nil {
		cursor = min(cursor, r.replied)
		if r.refusal != nil {
			err = fmt.Errorf("xDS client %q rejects the routes: %w", c.name, r.refusal)
		}
	}
	c.done.Set(cursor, err)
}

package consul

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/url"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

const pollEvery = 500 * time.Millisecond

// watch reports changes until the agent cannot be asked.
func (s *source) watch(ctx context.Context, changed func()) error {
	if s.watched { // the daemon watches again only after an error
		s.failed.Store(true)
	}
	s.watched = true
	self, err := s.self(ctx)
	if err == nil {
		node := url.PathEscape(self.Config.NodeName)
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() error { return s.poll(ctx, changed) })
		group.Go(func() error { return s.follow(ctx, "/v1/catalog/node/"+node+"?stale", changed) })
		group.Go(func() error { return s.follow(ctx, "/v1/health/node/"+node+"?stale", changed) })
		err = group.Wait()
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// poll reports the changes of the agent's own lists, which have no blocking queries. It finds what
// the catalog lacks, for example while the agent has no servers.
func (s *source) poll(ctx context.Context, changed func()) error {
	var last [2][sha256.Size]byte
	for {
		now := last
		for i, path := range []string{servicesPath, checksPath} {
			body, err := s.agent.Read(ctx, path)
			if err != nil {
				return err
			}
			now[i] = sha256.Sum256(body)
		}
		if s.shrank.Swap(false) || now != last {
			last = now
			changed()
		}
		if err := backoff.Wait(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// follow reports the changes of this node in the catalog, which the agent updates at once. A
// failure of the servers is no failure of the source, because poll goes on.
func (s *source) follow(ctx context.Context, path string, changed func()) error {
	pauses := backoff.New(backoff.Config{Base: time.Second}, uint64(time.Now().UnixNano()))
	for {
		begun := time.Now()
		err := s.agent.Follow(ctx, path, func([]byte) error { changed(); return nil })
		if agent.Status(err) == 0 && !errors.Is(err, agent.ErrTimeout) {
			return err
		}
		if time.Since(begun) > time.Minute {
			pauses.Reset()
		}
		if err := backoff.Wait(ctx, pauses.Next()); err != nil {
			return err
		}
	}
}

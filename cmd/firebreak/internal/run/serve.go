package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/global"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/cpus"
	"github.com/firebreak-dev/firebreak/internal/host/goruntime/memory"
	"github.com/firebreak-dev/firebreak/region"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/edge"
)

// serve runs an opened role, the systemd heartbeat, follow and answer until one
// of them fails or ctx ends.
func serve(ctx context.Context, n role, s process, follow, answer func(context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.Run(ctx) })
	if s.agent != nil {
		g.Go(func() error { return s.agent.Run(ctx) })
		g.Go(func() error { s.agent.Find(ctx, s.neighbours(n)); return nil })
	} else {
		g.Go(func() error { s.follower.Run(ctx, s.neighbours(n).Ask); return nil })
	}
	g.Go(func() error { return heartbeat(ctx, s.log) })
	g.Go(func() error { cpus.Fit(ctx); return nil })
	g.Go(func() error { memory.Release(ctx); return nil })
	g.Go(func() error { memory.Tighten(ctx, mostGarbage(n)); return nil })
	g.Go(func() error { return follow(ctx) })
	g.Go(func() error { return answer(ctx) })
	about := []any{"identity", s.identity.ID().String(), "version", s.version, "data", s.Data}
	s.log.Info("started", append(about, postgresAddresses(n)...)...)
	start := time.Now()
	err := g.Wait()
	if err != nil {
		err = fmt.Errorf("after %v: %w", time.Since(start).Round(time.Second), err)
		if sqlite.MustEnd(err) {
			err = exit.With(exit.Disk, err)
		} else if errors.Is(err, region.ErrRestart) {
			err = exit.With(exit.Restart, err)
		}
		return err
	}
	s.log.Info("stopped")
	return nil
}

// mostGarbage returns by how many percent the heap of a role may grow under load. A global node's
// load is a snapshot for a router, or its own start; neither must double its memory. Likewise, queries
// must not double the memory of a router, nor a large deploy that of an edge.
func mostGarbage(n role) int {
	switch n.(type) {
	case *global.Node:
		return 35
	case *router.Router:
		return 60
	case *edge.Edge:
		return 50
	}
	return 100
}

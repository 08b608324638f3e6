package visitor

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/poison"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// life is one run of a Program, from a start to the next. Safe for concurrent use.
type life struct {
	// Set by newLife, then constant.
	client   *catalog.Client
	sees     Catalog // the same catalog, except in tests
	relays   []*link.Relay
	kill     func()        // cuts the connections to routers, and then closes killed
	killed   chan struct{} // the process is gone
	replaced chan struct{} // closed by replace
	replace  func()        // ends the catalog, because the next life begins

	hit atomic.Bool // the bug has struck
}

// newLife opens the sockets of a life. Run or kill closes them.
func newLife(ctx context.Context, cfg ProgramConfig) (_ *life, err error) {
	l := &life{killed: make(chan struct{}), replaced: make(chan struct{})}
	l.replace = sync.OnceFunc(func() { close(l.replaced) })
	l.kill = sync.OnceFunc(func() {
		for _, r := range l.relays {
			r.Close()
		}
		close(l.killed)
	})
	routers := cfg.Catalog.Routers
	cfg.Catalog.Routers = nil
	for _, router := range routers {
		r, err := link.OpenRelay(ctx, router, 0)
		if err != nil {
			l.kill()
			return nil, err
		}
		l.relays, cfg.Catalog.Routers = append(l.relays, r), append(cfg.Catalog.Routers, r.Addr())
	}
	if l.client, err = catalog.New(cfg.Catalog); err != nil {
		l.kill()
		return nil, err
	}
	l.client.Watch(string(poison.HangApp))
	l.client.Watch(string(poison.CrashApp))
	if l.sees = l.client; cfg.Sees != nil {
		l.sees = cfg.Sees(l.client)
	}
	return l, nil
}

// run runs the catalog until the life is replaced, or until ctx ends. A crash does not stop it: it would
// say goodbye on its streams to other routers, which have no relays. Its check fails instead.
func (l *life) run(ctx context.Context) error {
	var g sync.WaitGroup
	defer g.Wait()
	defer l.kill()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for _, r := range l.relays {
		g.Go(func() { r.Run(ctx) })
	}
	g.Go(func() {
		defer stop()
		for {
			changed := l.client.Changed()
			l.lost()
			select {
			case <-changed:
			case <-l.replaced:
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return l.client.Run(ctx)
}

// lost runs the code with the bug, and reports whether the bug has ever struck. That code runs
// after each change of the catalog, and before each request.
func (l *life) lost() bool {
	switch {
	case l.hit.Load():
	case l.has(poison.CrashApp):
		l.hit.Store(true)
		l.kill()
	case l.has(poison.HangApp):
		l.hit.Store(true)
	}
	return l.hit.Load()
}

func (l *life) has(app fleet.App) bool {
	view, _ := l.client.Lookup(string(app))
	return len(view.Endpoints) > 0
}

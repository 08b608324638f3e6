package visitor

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// ProgramConfig of a Program.
type ProgramConfig struct {
	Proxy   Config                // without Catalog, Routes and Count
	Catalog catalog.Config        // without Alive and OnHang; Client is the name in its certificate
	Sees    func(Catalog) Catalog // changes what the proxy sees of its catalog, for tests; nil for no change
}

// Program is an Edge with the catalog that it embeds, and with a bug. It hangs once its catalog
// has a machine of poison.HangApp: it stays connected, and answers no request. It crashes at one
// of poison.CrashApp: its connections end. Either lasts until Restart.
//
// A crashed program keeps its port and hangs up on every request, so that no other process
// takes the port. Safe for concurrent use.
type Program struct {
	// Set by OpenProgram, then constant.
	*Edge
	cfg  ProgramConfig
	self *http.Transport // of the requests through itself
	next chan *life      // from Restart to Run

	life atomic.Pointer[life]
}

// aliveHost is the host of a request that the proxy answers itself. No app has such a name.
const aliveHost = "alive.edge.invalid"

// OpenProgram opens the program's sockets. Run closes them; Close closes those of a program
// that is not run.
func OpenProgram(ctx context.Context, cfg ProgramConfig) (*Program, error) {
	p := &Program{self: &http.Transport{}, next: make(chan *life)}
	cfg.Proxy.Catalog, cfg.Catalog.Alive = p, p.alive
	cfg.Catalog.OnHang = func() {} // it shares its process, and hangs until Restart
	cfg.Proxy.Routes = p.Routes
	cfg.Proxy.Count = p.count
	p.cfg = cfg
	l, err := newLife(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name(), err)
	}
	p.life.Store(l)
	if p.Edge, err = Listen(ctx, cfg.Proxy); err != nil {
		l.kill()
		return nil, err
	}
	return p, nil
}

// Name is the name by which routers know the program.
func (p *Program) Name() string { return p.cfg.Catalog.Client }

// Watch has the catalog follow an app.
func (p *Program) Watch(app string) { p.life.Load().sees.Watch(app) }

// Lookup returns what the catalog has of an app.
func (p *Program) Lookup(app string) (catalog.View, bool) { return p.life.Load().sees.Lookup(app) }

// Routes returns the catalog's routes. It has none without catalog.Config.Routes.
func (p *Program) Routes() *catalog.Routes { return p.life.Load().client.Routes() }

func (p *Program) count(app string, at netip.AddrPort, requests, errors uint64) {
	p.life.Load().client.Count(app, at, requests, errors)
}

// HasAllRoutes reports whether every region has sent its routes, or has had the time to.
func (p *Program) HasAllRoutes() bool {
	client := p.life.Load().client
	isMissing := func(app string) bool {
		view, _ := client.Lookup(app)
		return !view.Covered
	}
	return client.Settled() || !isMissing(catalog.AllApps) && !slices.ContainsFunc(client.Apps(), isMissing)
}

// Lost reports whether the program hangs or has crashed.
func (p *Program) Lost() bool { return p.life.Load().lost() }

// Close closes the sockets.
func (p *Program) Close() error {
	p.life.Load().kill()
	return p.Edge.Close()
}

// Run runs the proxy and its catalog until ctx ends.
func (p *Program) Run(ctx context.Context) error {
	defer p.self.CloseIdleConnections()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.serve(ctx, http.HandlerFunc(p.handle)) })
	g.Go(func() error {
		for l := p.life.Load(); ; {
			if err := l.run(ctx); err != nil {
				return fmt.Errorf("catalog of %s: %w", p.Name(), err)
			}
			select {
			case l = <-p.next:
			case <-ctx.Done():
				return nil
			}
		}
	})
	return g.Wait()
}

// Restart kills the program and starts it with an empty catalog, as a supervisor does. It returns
// once the catalog has all apps again, or the bug has struck again. Run must be running, and
// only one Restart at a time.
func (p *Program) Restart(ctx context.Context) error {
	l, err := newLife(ctx, p.cfg)
	if err != nil {
		return fmt.Errorf("restart %s: %w", p.Name(), err)
	}
	old := p.life.Load()
	old.kill()
	old.replace()
	apps := old.client.Apps()
	for _, app := range apps {
		l.sees.Watch(app)
	}
	p.life.Store(l) // before its catalog runs, which calls alive
	select {
	case p.next <- l:
	case <-ctx.Done():
		p.life.Store(old)
		l.kill()
		return fmt.Errorf("restart %s: %w", p.Name(), ctx.Err())
	}
	return p.Await(ctx, apps...)
}

// Await waits until the catalog has these apps, which it watches, or until the program is lost.
func (p *Program) Await(ctx context.Context, apps ...string) error {
	for l := p.life.Load(); len(apps) > 0; {
		changed := l.client.Changed()
		if l.lost() {
			return nil
		}
		if view, _ := l.client.Lookup(apps[0]); view.Whole {
			apps = apps[1:]
			continue
		}
		select {
		case <-changed:
		case <-l.killed:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("wait until %s has app %s: %w", p.Name(), apps[0], ctx.Err())
		}
	}
	return nil
}

func (p *Program) handle(w http.ResponseWriter, req *http.Request) {
	switch l := p.life.Load(); {
	case l.lost():
		select {
		case <-l.killed:
		case <-req.Context().Done():
		}
		panic(http.ErrAbortHandler) // hangs up without an answer
	case req.Host == aliveHost:
		w.WriteHeader(http.StatusNoContent)
	default:
		p.proxy.ServeHTTP(w, req)
	}
}

// alive makes one request through the program's own port. It needs no machine.
func (p *Program) alive(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Addr()+"/", nil)
	if err != nil {
		return err
	}
	req.Host = aliveHost
	resp, err := p.self.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("send a health-check request through the edge's own port: %w", err)
	}
	return resp.Body.Close()
}

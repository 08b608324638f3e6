package proof

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// The ids of some machines begin with these.
const (
	badPrefix     = "bad-"     // every proxy hangs or crashes at it
	unluckyPrefix = "unlucky-" // it is harmless, but the first two proxies that get it crash
)

// proxy is a catalog that checks itself, with a relay to each router. Safe for concurrent use.
type proxy struct {
	// Set by startProxy, then constant.
	name    string
	begun   time.Time
	catalog *catalog.Client
	relays  []*link.Relay
	stop    func() // kills it, and waits for its goroutines

	hit   atomic.Bool // it has installed the day's row
	hurts func() bool // decides once whether that row hurts it
	row   string      // the prefix of that row
}

// startProxy starts a proxy as the day describes it.
func (r *dayRun) startProxy(ctx context.Context, name string) (*proxy, error) {
	s, d := r.stage, r.day
	p := &proxy{name: name, begun: time.Now(), row: d.rowPrefix()}
	p.hurts = sync.OnceValue(func() bool { return !d.accident || r.accidents.Add(1) <= 2 })
	tls, err := s.ProxyTLS(name)
	if err != nil {
		return nil, err
	}
	var checks atomic.Int32
	checks.Store(int32(len(r.stops))) // so that the proxies do not fail in step
	cfg := catalog.Config{TLS: tls, Client: name, Alive: func(ctx context.Context) error {
		switch {
		case p.lost() && d.crash:
			p.each((*link.Relay).Close)
		case p.lost():
			<-ctx.Done()
			return ctx.Err()
		case d.failEvery > 0 && checks.Add(1)%d.failEvery == 0:
			return errors.New("the check failed by chance")
		}
		return nil
	}}
	for _, router := range s.Plan().Addresses(devfleet.Router)[:cmp.Or(d.routers, 1)] {
		relay, err := link.OpenRelay(ctx, router, d.distance)
		if err != nil {
			p.each((*link.Relay).Close)
			return nil, err
		}
		p.relays, cfg.Routers = append(p.relays, relay), append(cfg.Routers, relay.Addr())
	}
	if p.catalog, err = catalog.New(cfg); err != nil {
		p.each((*link.Relay).Close)
		return nil, err
	}
	for _, app := range dayApps {
		p.catalog.Watch(app)
	}
	p.stop = background(ctx, func(ctx context.Context) {
		var g sync.WaitGroup
		defer g.Wait()
		running, end := context.WithCancel(context.WithoutCancel(ctx))
		defer end()
		p.each(func(relay *link.Relay) { g.Go(func() { relay.Run(ctx) }) })
		g.Go(func() { s.runCatalog(running, p.catalog) })
		<-ctx.Done()
		p.each((*link.Relay).Close) // first, so that the catalog sends nothing as it ends
	})
	return p, nil
}

func (p *proxy) each(do func(*link.Relay)) {
	for _, r := range p.relays {
		do(r)
	}
}

// lost reports whether the proxy has hung or crashed at the day's row.
func (p *proxy) lost() bool {
	view, _ := p.catalog.Lookup(dayApps[0])
	if slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return strings.HasPrefix(e.Machine, p.row) }) {
		p.hit.Store(true)
	}
	return p.hit.Load() && p.hurts()
}

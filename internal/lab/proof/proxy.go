package proof

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/lab"
	"github.com/firebreak-dev/firebreak/internal/lab/link"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// badPrefix begins the id of a machine at which every proxy hangs or crashes.
const badPrefix = "bad-"

// proxy is a catalog that checks itself, with a relay to each router. Safe for concurrent use.
type proxy struct {
	// Set by startProxy, then constant.
	name    string
	begun   time.Time
	catalog *catalog.Client
	relays  []*link.Relay
	badApp  string
	stop    func() // kills it, and waits for its goroutines

	hit atomic.Bool // it has installed a bad row
}

// startProxy starts a proxy as the day describes it. The first of the apps may get a bad row.
func (s *stage) startProxy(ctx context.Context, d day, name string, apps []string) (*proxy, error) {
	p := &proxy{name: name, begun: time.Now(), badApp: apps[0]}
	tls, err := s.ProxyTLS(name)
	if err != nil {
		return nil, err
	}
	cfg := catalog.Config{TLS: tls, Client: name, Alive: func(ctx context.Context) error {
		switch {
		case p.lost() && d.crash:
			p.each((*link.Relay).Close)
		case p.lost():
			<-ctx.Done()
			return ctx.Err()
		case rand.Float64() < d.failures:
			return errors.New("the check failed by chance")
		}
		return nil
	}}
	for _, router := range s.Plan().Addresses(lab.Router)[:cmp.Or(d.routers, 1)] {
		r, err := link.OpenRelay(ctx, router, d.distance)
		if err != nil {
			p.each((*link.Relay).Close)
			return nil, err
		}
		p.relays, cfg.Routers = append(p.relays, r), append(cfg.Routers, r.Addr())
	}
	if p.catalog, err = catalog.New(cfg); err != nil {
		p.each((*link.Relay).Close)
		return nil, err
	}
	for _, app := range apps {
		p.catalog.Watch(app)
	}
	p.stop = background(ctx, func(ctx context.Context) {
		var g sync.WaitGroup
		defer g.Wait()
		running, end := context.WithCancel(context.WithoutCancel(ctx))
		defer end()
		p.each(func(r *link.Relay) { g.Go(func() { r.Run(ctx) }) })
		g.Go(func() { _ = p.catalog.Run(running) }) // a failure shows in the lookups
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

// lost reports whether the proxy has ever had a bad row.
func (p *proxy) lost() bool {
	view, _ := p.catalog.Lookup(p.badApp)
	if slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return strings.HasPrefix(e.Machine, badPrefix) }) {
		p.hit.Store(true)
	}
	return p.hit.Load()
}

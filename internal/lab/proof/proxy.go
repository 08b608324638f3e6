package proof

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/devfleet"
	"github.com/firebreak-dev/firebreak/internal/dev/fault/link"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

const (
	badPrefix   = "bad-"           // every proxy hangs or crashes at a machine whose id begins so
	journalFile = "catalog.trials" // in a catalog's directory
)

// host is what a proxy keeps over a restart.
type host struct {
	name    string
	home    fleet.Region
	journal []byte // as it was at the last death
	deaths  int    // by the bad row
}

// proxy is a catalog that checks itself, with a relay to each router. Safe for concurrent use.
type proxy struct {
	// Set by startProxy, then constant.
	host
	dir     string
	begun   time.Time
	catalog *catalog.Client
	relays  []*link.Relay
	stop    func() // kills it, and waits for its goroutines

	hit    atomic.Bool // it has installed the bad row
	exited atomic.Bool // its catalog has noticed the hang
}

// startProxy starts a proxy as the day describes it.
func (r *dayRun) startProxy(ctx context.Context, h host) (*proxy, error) {
	s, d := r.stage, r.day
	p := &proxy{host: h, begun: time.Now()}
	tls, err := s.ProxyTLS(h.name)
	if err != nil {
		return nil, err
	}
	if p.dir, err = os.MkdirTemp(s.dir, h.name); err != nil {
		return nil, err
	}
	if h.journal != nil {
		if err := os.WriteFile(filepath.Join(p.dir, journalFile), h.journal, 0o600); err != nil {
			return nil, err
		}
	}
	var checks atomic.Int32
	checks.Store(int32(7 * len(r.stops))) // so that the proxies do not fail in step
	cfg := catalog.Config{TLS: tls, Fleet: devfleet.FleetName, Client: h.name, Home: string(h.home), Dir: p.dir, OnHang: func() { p.exited.Store(true) }}
	cfg.Alive = func(ctx context.Context) error {
		switch {
		case p.lost():
			<-ctx.Done()
			return ctx.Err()
		case d.failEvery > 0 && checks.Add(1)%d.failEvery == 0:
			return errors.New("the check failed by chance")
		}
		return nil
	}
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

// remains returns the host as a kill -9 would leave it now. An orderly stop of the catalog clears its journal.
func (p *proxy) remains() (h host, err error) {
	h = p.host
	if p.lost() {
		h.deaths++
	}
	if h.journal, err = os.ReadFile(filepath.Join(p.dir, journalFile)); errors.Is(err, fs.ErrNotExist) {
		return h, nil
	}
	return h, err
}

func (p *proxy) each(do func(*link.Relay)) {
	for _, r := range p.relays {
		do(r)
	}
}

// lost reports whether the proxy has hung or crashed at the bad row.
func (p *proxy) lost() bool {
	view, _ := p.catalog.Lookup(dayApps[0])
	if slices.ContainsFunc(view.Endpoints, func(e catalog.Endpoint) bool { return strings.HasPrefix(e.Machine, badPrefix) }) {
		p.hit.Store(true)
	}
	return p.hit.Load()
}

package acmerelay

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	routerv1 "github.com/firebreak-dev/firebreak/proto/firebreak/router/v1"
)

const (
	exchangeEvery  = 30 * time.Second
	exchangeWithin = 2 * time.Second
	freshFor       = time.Second     // so that strangers' requests cause few exchanges
	keepFor        = 2 * time.Minute // after a router has last named a peer: a restarted router knows none at first
	maxPeers       = 64
	maxPerName     = 16      // edges may share a certificate
	maxFile        = 1 << 20 // bytes
)

// PeersConfig configures Peers.
type PeersConfig struct {
	Routers func() []string // returns host:port of all routers
	// Exchange tells a router of this edge, and returns the others that it knows.
	Exchange func(ctx context.Context, router string) ([]*routerv1.AcmeEdge, error)
	// Names are the edges to ask; nil means all that have joined with a token. Each of them can get a
	// certificate for any host that this edge serves.
	Names []string

	File   string // keeps the peers over a restart; empty for none
	Logger *slog.Logger
}

// Peers knows the other edges that get certificates by ACME. While no router answers, it keeps those that it
// has, also over a restart. Safe for concurrent use.
type Peers struct {
	cfg      PeersConfig
	requests chan chan struct{} // Run closes each once its list is fresh
	unsaved  chan struct{}      // of size 1

	mu    sync.Mutex
	named map[string]mention // by IP:port
}

// mention is the last time that a router has named a peer.
type mention struct {
	edge *routerv1.AcmeEdge
	at   time.Time
}

// OpenPeers returns Peers that know the saved edges.
func OpenPeers(cfg PeersConfig) *Peers {
	p := &Peers{cfg: cfg, requests: make(chan chan struct{}), unsaved: make(chan struct{}, 1), named: map[string]mention{}}
	edges, err := statefile.ReadJSON[[]*routerv1.AcmeEdge](cfg.File, maxFile)
	p.warn(err)
	p.update(edges, time.Now())
	return p
}

func (p *Peers) warn(err error) {
	if err != nil {
		p.cfg.Logger.Warn("cannot keep the peers for ACME challenges over a restart", "path", p.cfg.File, "err", err)
	}
}

func (p *Peers) encode(bool) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	var edges []*routerv1.AcmeEdge
	for _, address := range slices.Sorted(maps.Keys(p.named)) {
		edges = append(edges, p.named[address].edge)
	}
	data, _ := json.Marshal(edges) // they have only plain values
	return data
}

// Run exchanges addresses with all routers until ctx ends. It returns nil then.
func (p *Peers) Run(ctx context.Context) error {
	var saving sync.WaitGroup
	defer saving.Wait()
	if p.cfg.File != "" {
		saver := statefile.Saver{File: statefile.File{Path: p.cfg.File, Report: p.warn}, Content: p.encode, Wake: p.unsaved}
		saving.Go(func() { _ = saver.Run(ctx) }) // it returns nil
	}
	p.exchange(ctx)
	last := time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Until(last.Add(exchangeEvery))):
			p.exchange(ctx)
			last = time.Now()
		case fresh := <-p.requests:
			if time.Since(last) >= freshFor {
				p.exchange(ctx)
				last = time.Now()
			}
			close(fresh)
		}
	}
}

// List returns IP:port of the peers' proxies. It asks the routers first, because a new edge orders at once.
func (p *Peers) List(ctx context.Context) []string {
	fresh := make(chan struct{})
	select {
	case p.requests <- fresh:
		<-fresh
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.named))
}

func (p *Peers) exchange(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, exchangeWithin)
	defer cancel()
	var calls sync.WaitGroup
	for _, router := range p.cfg.Routers() {
		calls.Go(func() {
			if edges, err := p.cfg.Exchange(ctx, router); err == nil { // other alarms report a router that is down
				p.update(edges, time.Now())
			}
		})
	}
	calls.Wait()
	wakeup.Send(p.unsaved)
}

func (p *Peers) update(edges []*routerv1.AcmeEdge, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.named, func(_ string, m mention) bool { return now.Sub(m.at) > keepFor })
	perName := map[string]int{}
	for _, m := range p.named {
		perName[m.edge.GetName()]++
	}
	for _, e := range edges {
		trusted := p.cfg.Names == nil && e.GetJoined() || slices.Contains(p.cfg.Names, e.GetName())
		_, known := p.named[e.GetAddress()]
		if !trusted || !known && (len(p.named) == maxPeers || perName[e.GetName()] >= maxPerName) {
			continue
		}
		if !known {
			perName[e.GetName()]++
		}
		p.named[e.GetAddress()] = mention{e, now}
	}
}

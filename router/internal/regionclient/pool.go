// Package regionclient sends the router's requests to the gateways of the regions. A Pool has one
// Client for each region. A Client keeps the connections, chooses a gateway, and asks a second one
// if the first fails or is late.
//
// A slow or broken region delays only requests to itself: each Client has its own limits, circuit
// breakers and record of latency. Within a region, the router's own requests and users' queries
// have separate limits. A request returns no error. The coverage in its Answer says what went
// wrong.
package regionclient

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Config configures a Pool. All fields are required.
type Config struct {
	Self    fleet.Worker                                                     // the router's name: routers try the gateways in different orders
	Dial    func(addr string, region fleet.Region) (*grpc.ClientConn, error) // must not block
	Record  func(fleet.Region) appreport.Region                              // returns a region's current record in the directory
	Denied  func(record.Node) bool                                           // reports whether the control file denies a gateway
	Now     func() instant.Instant
	Logger  *slog.Logger
	Metrics Metrics
}

// Metrics are the counters of all clients.
type Metrics struct {
	Asks   *prometheus.CounterVec // by region and coverage state
	Hedges *prometheus.CounterVec // by region
}

// Pool holds the client of each region. Safe for concurrent use.
type Pool struct {
	cfg Config

	mu      sync.Mutex // guards clients; held only briefly
	clients map[fleet.Region]*Client
}

// NewPool returns a pool without connections. The caller closes it.
func NewPool(cfg Config) *Pool { return &Pool{cfg: cfg, clients: map[fleet.Region]*Client{}} }

// Client returns the client of a region.
func (p *Pool) Client(name fleet.Region) *Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.clients[name]
	if c == nil {
		c = newClient(&Client{
			name: name, self: string(p.cfg.Self), now: p.cfg.Now, log: p.cfg.Logger, metrics: p.cfg.Metrics,
			dial:   func(addr string) (*grpc.ClientConn, error) { return p.cfg.Dial(addr, name) },
			record: func() appreport.Region { return p.Allowed(p.cfg.Record(name)) },
		})
		p.clients[name] = c
	}
	return c
}

// Allowed returns a region's record without the denied gateways.
func (p *Pool) Allowed(rec appreport.Region) appreport.Region {
	rec.Gateways = slices.DeleteFunc(slices.Clone(rec.Gateways), func(g appreport.Gateway) bool { return p.cfg.Denied(record.Node(g.Node)) })
	return rec
}

// CloseDenied closes connections to gateways that have been denied since. Their requests
// and watches move to other gateways.
func (p *Pool) CloseDenied() {
	p.mu.Lock()
	clients := slices.Collect(maps.Values(p.clients))
	p.mu.Unlock()
	for _, c := range clients {
		if all := p.cfg.Record(c.name).Gateways; len(p.Allowed(appreport.Region{Gateways: all}).Gateways) < len(all) {
			c.closeOthers(c.record().Gateways)
		}
	}
}

// Close ends the connections of all clients.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.clients {
		c.close()
	}
}

// AskAll calls ask for all items in parallel, and returns the results in the order of the items.
func AskAll[T, R any](items []T, ask func(T) R) []R {
	results := make([]R, len(items))
	var all sync.WaitGroup
	for i, item := range items {
		all.Go(func() { results[i] = ask(item) })
	}
	all.Wait()
	return results
}

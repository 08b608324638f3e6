package catalog

import (
	"context"
	"net"
	"net/http/httptrace"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/catalog/internal/tally"
)

// Holding returns a Client with the given apps that is current and has no router.
func Holding(apps map[string]*core.App) *Client {
	c := &Client{table: newTable(), wanted: newWanted()}
	c.counts = tally.New(c.candidates)
	c.changed.Store(new(make(chan struct{})))
	c.table.replace(apps, nil)
	return c
}

// Show makes changed apps visible to Lookup, as Run does.
func (c *Client) Show(apps map[string]*core.App) {
	c.table.replace(apps, nil)
	c.notify()
}

// Totals returns the counts of each release.
func (c *Client) Totals() []tally.Total { return c.counts.Totals() }

// NotCounting returns what the catalog tells a deploy about its counts.
func (c *Client) NotCounting() string { return c.notCounting() }

// OnProbe calls observe before each probe, from several goroutines. A listener cannot count probes, because
// they end before the handshake does. Call it before Run.
func (c *Client) OnProbe(observe func(address string)) {
	connect := c.probes.connect
	c.probes.connect = func(ctx context.Context, address string, timeout time.Duration) error {
		observe(address)
		return connect(ctx, address, timeout)
	}
}

// BaseWith returns the default of Transport.Base with another network.
var BaseWith = baseWith

// CheckReuse does to a connection of the default Base what a request does that takes it from the pool.
func CheckReuse(conn net.Conn) {
	new(reuseCheck).start(httptrace.GotConnInfo{Conn: conn, Reused: true})
}

// Draws returns for how many selectors a large app has a draw.
func (c *Client) Draws(app string) int { return len(c.table.get(app).rare.draws.bySelector) }

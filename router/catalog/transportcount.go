package catalog

import (
	"errors"
	"net/http"
	"net/netip"
)

// tryCounter counts the tries of one request of a Transport.
type tryCounter struct {
	transport *Transport
	app       string
	off       bool
}

// counterOf must be called before the first try. A request whose context has ended by then says nothing about
// a machine. A proxy's Config.Alive sends such requests to each app that has a new machine.
func (t *Transport) counterOf(app string, req *http.Request) tryCounter {
	return tryCounter{transport: t, app: app, off: req.Context().Err() != nil}
}

func (c tryCounter) try(at netip.AddrPort, failed bool) {
	switch {
	case c.off:
	case failed:
		c.transport.catalog.Count(c.app, at, 1, 1)
	default:
		c.transport.catalog.Count(c.app, at, 1, 0)
	}
}

// noMachine counts a request that found no machine, unless a visitor may have invented the app's name. ErrAsleep
// is no failure, because the caller wakes a machine and sends the request again.
func (c tryCounter) noMachine(err error) {
	catalog := c.transport.catalog
	view, _ := catalog.Lookup(c.app)
	hasRows := len(view.Candidates) > 0 || len(view.Asleep) > 0 || view.Idle > 0
	exists := c.transport.byRoute || hasRows || catalog.wanted.isListed(c.app)
	if exists && !errors.Is(err, ErrAsleep) {
		c.try(netip.AddrPort{}, true)
	}
}

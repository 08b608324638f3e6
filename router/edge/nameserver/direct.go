package nameserver

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// proxyNeed says whether some machines need the proxy.
type proxyNeed uint8

const (
	noMachines proxyNeed = iota
	proxied              // at least one needs it
	dialed
)

func needOf(machines []catalog.Endpoint) proxyNeed {
	switch {
	case len(machines) == 0:
		return noMachines
	case slices.ContainsFunc(machines, needsProxy):
		return proxied
	}
	return dialed
}

// needs are what the machines of one view need.
type needs struct {
	home, all proxyNeed
	dialable  []catalog.Endpoint // those that need no proxy; nil if the home's do
}

func needsOf(candidates []catalog.Endpoint) needs {
	n := needs{home: needOf(endpoint.HomeOf(candidates)), all: needOf(candidates)}
	if n.all == dialed {
		n.dialable = candidates
	} else if n.home == dialed {
		n.dialable = slices.DeleteFunc(slices.Clone(candidates), needsProxy)
	}
	return n
}

// directView reports whether containers get an app's machines in place of the proxy, and returns the view with
// only those that they can dial. If the home has machines, only they decide.
func (r *resolver) directView(x *exchange, app string, view appView, now time.Time) (_ appView, direct bool) {
	n := derive(x, view, partKey{kind: needsPart}, func() (needs, int) { return needsOf(view.Candidates), len(view.Candidates) })
	wasProxied := r.called.noteHome(app, n.home, now)
	if n.home == dialed || n.home == noMachines && n.all == dialed && !wasProxied {
		view.Candidates = n.dialable
		view.dialable = true
		return view, true
	}
	return view, false
}

// noteHome records what the home's machines need, if there are any. It reports whether its last machines needed
// the proxy. So a foreign machine cannot take the name of an HTTP app that restarts, from clients that may keep an
// address for ever.
func (c *calledApps) noteHome(name string, home proxyNeed, now time.Time) (wasProxied bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	app := c.apps[name]
	switch {
	case app == nil:
		return false
	case home == proxied:
		app.proxiedUntil = now.Add(keepCalledFor)
	case home == dialed:
		app.proxiedUntil = time.Time{}
	}
	return now.Before(app.proxiedUntil)
}

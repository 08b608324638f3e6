package nameserver

import (
	"cmp"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/internal/fleet/route/routecheck"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// proxyNeed says whether some machines need the proxy.
type proxyNeed string

const (
	noMachines proxyNeed = ""
	proxied    proxyNeed = "proxy" // at least one needs it
	dialed     proxyNeed = "direct"
)

func needOf(machines []catalog.Endpoint) proxyNeed {
	switch {
	case len(machines) == 0:
		return noMachines
	case slices.ContainsFunc(machines, routecheck.NeedsProxy):
		return proxied
	}
	return dialed
}

// needs are what the machines of one view need.
type needs struct {
	home, all proxyNeed
	dialable  []catalog.Endpoint // those that need no proxy
}

func needsOf(candidates []catalog.Endpoint) needs {
	n := needs{home: needOf(endpoint.HomeOf(candidates)), all: needOf(candidates)}
	for _, e := range candidates {
		if !routecheck.NeedsProxy(e) {
			n.dialable = append(n.dialable, e)
		}
	}
	return n
}

// directView reports whether containers get machines for a name in place of the proxy, and returns the view with
// only those machines.
//
// Once the home has run an app, its last machines decide that, and a name without a region has no foreign
// machine. Another region's database has other data, and a client may keep an address for ever.
func (r *resolver) directView(x *exchange, n name, view appView) (_ appView, direct bool) {
	need := derive(x, view, partKey{kind: needsPart}, func() (needs, int) { return needsOf(view.Candidates), len(view.Candidates) })
	home := r.called.noteHome(n.app, need.home)
	switch {
	case n.region != "":
		view.Candidates = need.dialable
		view.subset = dialableMachines
		return view, len(need.dialable) > 0
	case home == dialed, home == noMachines && !r.knowsHome(view):
		view.Candidates = endpoint.HomeOf(view.Candidates)
		view.subset = homeMachines
	}
	return view, cmp.Or(home, need.all) == dialed
}

// knowsHome reports whether a view would show a machine in the home.
func (r *resolver) knowsHome(view appView) bool {
	return view.WasCovered || r.zone.catalog.Settled() || r.zone.catalog.Home() == ""
}

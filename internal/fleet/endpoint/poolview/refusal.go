package poolview

import (
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// refusalReasons says why a machine gets nothing.
var refusalReasons = map[endpoint.Cause]string{
	endpoint.Loopback:    "a loopback address is served only on its own host",
	endpoint.ClearText:   "that would be plain HTTP to a public address",
	endpoint.HomeAddress: "the edge's home uses the same address",
}

// refusal returns why the proxy refuses the service at all addresses of a machine. It is zero if one is left.
func (q Query) refusal(m endpoint.Machine) endpoint.Refusal {
	e, _ := m.Endpoint()
	refusal := q.Place.Admit(&e)
	_, hasService := endpoint.Parse(q.Service).Of(&e)
	if len(e.Addresses) > 0 && (hasService || q.Service == "") {
		return endpoint.Refusal{}
	}
	return refusal
}

// refusalWarnings returns the remedy for each region and cause by which some machines get nothing.
func (q Query) refusalWarnings(machines []endpoint.Machine) (texts []string) {
	var paths []ClosedPath
	for _, m := range machines {
		r := q.refusal(m)
		isNew := !slices.ContainsFunc(paths, func(p ClosedPath) bool { return p.Region == m.Region && p.Cause == r.Cause })
		if r.Warns && isNew && q.whyBarred(m) == refusalReasons[r.Cause] {
			paths = append(paths, ClosedPath{Region: m.Region, App: m.GetApp(), Worker: m.GetWorker(), Address: r.Socket.String(), Cause: r.Cause})
		}
	}
	for _, w := range PathWarnings([]EdgePaths{{q.Edge, q.Place.Home, paths}}) {
		texts = append(texts, w.Text())
	}
	return texts
}

// refusalRemedy is Remedy for a path that the edges refuse.
func (w PathWarning) refusalRemedy() string {
	if w.paths[0].Cause == endpoint.ClearText {
		return "Connect the regions by a private network: see docs/guides/two-providers.md. " +
			"If the way there is private already, add private_networks = [\"RANGE\"] at the top of edge.toml " +
			"(in Go: catalog.Config.PrivateNetworks), and restart the edge. If the port speaks TLS, publish it with the protocol https"
	}
	return fmt.Sprintf("Give the regions address ranges that do not overlap: see docs/guides/two-providers.md. "+
		"If the host of %[1]s with that address is gone, remove it. If the address is a service outside both regions, publish the app in %[1]s too", w.Home)
}

package xds

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// pool returns the machines of a cluster, and whether the client speaks HTTP/2 to them.
//
// Envoy speaks one protocol to all machines of a cluster. The majority in the regions of the best
// rank decides. With a home, only the first of these regions counts, and the pool has no machine of
// another region that speaks the other protocol.
func (c *client) pool(name string, view catalog.View) (targets []endpoint.Target, http2 bool) {
	selector := c.selector(name)
	locality := c.server.cfg.Catalog.Locality()
	targets = endpoint.Select(view.Candidates, selector, locality)
	if c.grpc || len(targets) == 0 {
		return targets, c.grpc
	}
	if c.server.cfg.Catalog.Home() == "" {
		return targets, mostSpeakHTTP2(view, selector, endpoint.Best(targets))
	}
	http2 = mostSpeakHTTP2(view, selector, targets[:1])
	first := targets[0].Region
	differs := func(e catalog.Endpoint) bool {
		service, _ := selector.Of(&e)
		return e.Region != first && speaksHTTP2(service) != http2
	}
	if slices.ContainsFunc(targets, func(t endpoint.Target) bool { return differs(*t.Endpoint) }) {
		targets = endpoint.Select(slices.DeleteFunc(slices.Clone(view.Candidates), differs), selector, locality)
	}
	return targets, http2
}

// mostSpeakHTTP2 counts all machines in the regions of some targets. Failing machines count too,
// because Envoy closes its connections when the protocol changes.
func mostSpeakHTTP2(view catalog.View, selector endpoint.Selector, targets []endpoint.Target) bool {
	regions := map[string]bool{}
	for _, t := range targets {
		regions[t.Region] = true
	}
	lead := 0
	for i := range view.Candidates {
		e := &view.Candidates[i]
		service, ok := selector.Of(e)
		switch {
		case !ok || !regions[e.Region]:
		case speaksHTTP2(service):
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

func speaksHTTP2(s endpoint.Service) bool {
	return strings.EqualFold(s.Name, "grpc") || slices.Contains([]string{"grpc", "h2c", "http2"}, strings.ToLower(s.Protocol))
}

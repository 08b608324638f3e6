package web

import (
	"net"
	"strconv"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/router/monitor/overview"
)

// edgeTargets lists the edges that have a metrics listener.
//
// An edge chooses its address, and must not pose as another process by it. So its label
// instance, by which alert rules join series, comes from the name in its certificate. If the
// address is that of a node, or no address at all, the target is one that never answers.
func edgeTargets(f *overview.Fleet) (out []target) {
	ofNode := map[string]bool{}
	for _, n := range f.Nodes {
		ofNode[n.GRPC] = true
	}
	for _, e := range f.Edges {
		address := e.Metrics
		if address == "" || e.State == overview.Joining {
			continue
		}
		if ofNode[address] || !isHostPort(address) {
			address = e.Name + ".edge.invalid:443"
		}
		labels := map[string]string{"role": "edge", "node": e.Name, "instance": "edge/" + e.Name, "__scheme__": "https"}
		out = append(out, target{[]string{address}, labels})
	}
	return out
}

// isHostPort reports whether address is a DNS name or an IP address with a port, and nothing else.
func isHostPort(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || identity.CheckHost(host) != nil || net.ParseIP(host).IsUnspecified() {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

package docker

import (
	"context"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/region/worker/source/internal/agent"
)

// bridges are the subnets of the engine's bridge networks. The host's address in one of them, such
// as 172.17.0.1, is no way to this host: on other hosts it leads to their own bridge.
type bridges []netip.Prefix

func (b bridges) contain(ip netip.Addr) bool {
	return slices.ContainsFunc(b, func(subnet netip.Prefix) bool { return subnet.Contains(ip) })
}

// bridges leaves out the network that other hosts have a route to. It returns none if a proxy of
// the socket forbids the request.
func (e engine) bridges(ctx context.Context, routed string) (bridges, error) {
	var networks []struct {
		Name, Driver string
		IPAM         struct{ Config []struct{ Subnet string } } // Docker sometimes omits the gateway
	}
	if err := e.decode(ctx, "/networks", nil, &networks); err != nil && agent.Status(err)/100 != 4 {
		return nil, err
	}
	var all bridges
	for _, n := range networks {
		for _, c := range n.IPAM.Config {
			if subnet, err := netip.ParsePrefix(c.Subnet); err == nil && n.Driver == "bridge" && n.Name != routed {
				all = append(all, subnet)
			}
		}
	}
	return all, nil
}

// mayBindBridge reports whether a port of the container is bound to an address that may be a bridge's.
func (c *container) mayBindBridge() bool {
	return slices.ContainsFunc(c.allBindings(), func(b binding) bool { return b.public() && !b.host.Addr().IsUnspecified() })
}

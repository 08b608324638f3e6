package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// SeedsAreSelf reports whether there are seeds, and all of them lead to the node that listens on
// bind. It resolves names. Advertise may be empty.
func SeedsAreSelf(ctx context.Context, seeds []string, bind, advertise string) bool {
	host, port, err := net.SplitHostPort(bind)
	if err != nil || len(seeds) == 0 {
		return false
	}
	if host == "" {
		host = "::"
	}
	own, _ := resolve(ctx, net.JoinHostPort(host, port)) // none if the port is chosen later
	advertised, _ := resolve(ctx, advertise)
	isOwn := func(a netip.AddrPort) bool {
		return slices.Contains(advertised, a) || slices.ContainsFunc(own, func(o netip.AddrPort) bool {
			return o == a || o.Port() == a.Port() && o.Addr().IsUnspecified() && isOfThisHost(a.Addr())
		})
	}
	// A name such as localhost also has addresses of this host on which the node does not listen.
	elsewhere := func(a netip.AddrPort) bool { return !isOwn(a) && !isOfThisHost(a.Addr()) }
	for _, seed := range seeds {
		addrs, _ := resolve(ctx, seed)
		if !slices.ContainsFunc(addrs, isOwn) || slices.ContainsFunc(addrs, elsewhere) {
			return false
		}
	}
	return true
}

func isOfThisHost(ip netip.Addr) bool {
	return ip.IsLoopback() || ip.IsUnspecified() || slices.Contains(network.OwnIPs(), ip.WithZone(""))
}

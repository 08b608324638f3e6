package join

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// address returns the address of a source from its flag, or else from a variable; "" if neither has one.
// An operator's variable often names another host, whose services would get this host's address.
func (s Sources) address(ctx context.Context, source, flag, variable string) (string, error) {
	if given(flag) != "" {
		return flag, nil
	}
	address := strings.TrimSpace(s.Getenv(variable))
	if address != "" && !isOnThisHost(ctx, address) { // it may hold a password, so it is not shown
		return "", exit.Usagef("$%s is not an address of this host, and the worker daemon publishes only local services: "+
			"unset it, or give this host's address with --%s=ADDRESS", variable, source)
	}
	return address, nil
}

func isSocket(address string) bool {
	return strings.HasPrefix(address, "unix://") || strings.HasPrefix(address, "/")
}

// isOnThisHost reports whether an address is a unix socket, or has only IP addresses of this host.
func isOnThisHost(ctx context.Context, address string) bool {
	name := address
	switch {
	case isSocket(address):
		return true
	case net.ParseIP(address) == nil:
		if !strings.Contains(address, "://") {
			address = "//" + address
		}
		u, err := url.Parse(address)
		if err != nil {
			return false
		}
		if name = u.Hostname(); name == "" { // as in ":8500"
			return true
		}
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	return err == nil && !slices.ContainsFunc(ips, isForeign)
}

func isForeign(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return !ip.IsLoopback() && !ip.IsUnspecified() && !slices.Contains(network.OwnIPs(), ip)
}

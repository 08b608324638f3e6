package installation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/exit"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/network"
)

// Name returns the name of this host as the name of a node.
func Name() (string, error) {
	full, _ := os.Hostname() // nameOf refuses an empty one
	return nameOf(full)
}

func nameOf(hostname string) (string, error) {
	label, _, _ := strings.Cut(strings.ToLower(hostname), ".")
	words := strings.FieldsFunc(label, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
	name := strings.Join(words, "-")
	name = strings.TrimRight(name[:min(len(name), fleet.MaxNodeName)], "-")
	if name == "" || name == "localhost" {
		return "", exit.Usagef("the host name %q cannot be used as a node name: give --name", hostname)
	}
	return name, nil
}

// Address is where the other hosts dial this one.
type Address struct {
	Host      string // an IP address or a DNS name
	Detected  bool   // nobody has chosen it
	Why       string // FindAddress's reason for a detected address, as a clause
	Exclusive bool   // listen on Host alone, so that several hosts can share a machine
}

// bind returns the host on which the ports for other hosts listen.
func (a Address) bind() string {
	switch {
	case a.Exclusive:
		return a.Host
	case strings.Contains(a.Host, ":"):
		return "::"
	}
	return "0.0.0.0"
}

// loopback returns the host on which the ports for this host listen.
func (a Address) loopback() string {
	if net.ParseIP(a.Host).IsLoopback() {
		return a.Host
	}
	return "127.0.0.1"
}

// FindAddress returns the given address, or else this host's end of the route to the first of the
// global nodes that has one. Failing that, it takes the default route, or its only address. It
// sends no packet, except to resolve a name.
func (l Layout) FindAddress(ctx context.Context, given string, globals []string) (Address, error) {
	a := Address{Host: strings.Trim(given, "[]"), Detected: given == ""}
	if a.Detected {
		ip, why, err := detect(ctx, globals)
		if err != nil {
			return a, exit.With(exit.Usage, err)
		}
		a.Host = ip.String()
		a.Why = why
	}
	ip := net.ParseIP(a.Host)
	if ip != nil {
		a.Host = ip.String()
	}
	if err := identity.CheckHost(a.Host); err != nil {
		return a, exit.Usagef("--address %w", err)
	}
	if ip.IsUnspecified() || ip.IsMulticast() || a.Host[0] == '*' {
		return a, exit.Usagef("--address %s: other hosts cannot connect to that; give a specific address of this host", a.Host)
	}
	if isLoopback(a.Host) && len(globals) > 0 && !slices.ContainsFunc(globals, isLoopback) {
		return a, exit.Usagef(
			"other hosts cannot reach this one at %s: give an address that they can reach with --address", a.Host)
	}
	a.Exclusive = ip.IsLoopback() || l.dir != "" && !a.Detected && HasIP(a.Host)
	return a, nil
}

// isLoopback reports whether a host, or a host:port, is of loopback.
func isLoopback(address string) bool {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return address == "localhost" || net.ParseIP(address).IsLoopback()
}

// HasIP reports whether host is an IP address of this host. It sends no packet. It does not list the
// interfaces, because the systemd units forbid netlink.
func HasIP(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.IsLoopback() {
		return err == nil
	}
	// With ip_nonlocal_bind, any address can be bound, but only an own one can be connected from.
	conn, err := net.DialUDP("udp", &net.UDPAddr{IP: ip.AsSlice()}, &net.UDPAddr{IP: ip.AsSlice(), Port: 9})
	if err == nil {
		conn.Close()
	}
	return !errors.Is(err, syscall.EADDRNOTAVAIL) && !errors.Is(err, syscall.ENETUNREACH) &&
		!errors.Is(err, syscall.EINVAL) && !errors.Is(err, syscall.EAFNOSUPPORT)
}

// containerLink matches the names of interfaces that lead only to containers and virtual machines.
var containerLink = regexp.MustCompile(`^(docker|br-|podman|cni|veth|virbr|lx[cd]br|nomad)`)

// anywhere has addresses that are reserved for documentation, so only a default route leads there.
var anywhere = []string{"203.0.113.254:9", "[2001:db8:ffff::1]:9"}

func detect(ctx context.Context, globals []string) (_ netip.Addr, why string, _ error) {
	for _, global := range globals {
		if ip, ok := sourceFor(ctx, []string{global}); ok {
			return ip, "this host reaches the global node " + global + " from it", nil
		}
	}
	if ip, ok := sourceFor(ctx, anywhere); ok {
		return ip, "the default route uses it", nil
	}
	own := slices.DeleteFunc(network.OwnIPs(), func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() })
	if len(own) != 1 {
		return netip.Addr{}, "", fmt.Errorf("this host has %d addresses, and the routing table does not show which one other hosts can reach: give --address",
			len(own))
	}
	return own[0], "this host has no other", nil
}

// sourceFor returns this host's end of the route to the first target that has one. Connecting a UDP
// socket sends nothing.
func sourceFor(ctx context.Context, targets []string) (netip.Addr, bool) {
	for _, target := range targets {
		conn, err := (&net.Dialer{}).DialContext(ctx, "udp", target)
		if err != nil {
			continue
		}
		ip := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		conn.Close()
		if !ip.IsLinkLocalUnicast() {
			return ip, true
		}
	}
	return netip.Addr{}, false
}

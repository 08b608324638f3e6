package docker

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/firebreak-dev/firebreak/region/worker"
)

// port is a port inside a container.
type port struct {
	number   int
	protocol string // "tcp" or "udp"
}

// parsePort reads "8080", "8080/tcp" or "53/udp".
func parsePort(text string) (port, bool) {
	digits, protocol, _ := strings.Cut(strings.ToLower(text), "/")
	number, err := strconv.ParseUint(digits, 10, 16)
	p := port{int(number), cmp.Or(protocol, "tcp")}
	return p, err == nil && number > 0 && (p.protocol == "tcp" || p.protocol == "udp")
}

func (p port) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%d/%s", p.number, p.protocol), "/tcp")
}

func (p port) compare(o port) int {
	return cmp.Or(cmp.Compare(p.protocol, o.protocol), cmp.Compare(p.number, o.number))
}

// binding is a port of the host that leads to a port of a container.
type binding struct {
	inside port
	host   netip.AddrPort // an unspecified address means all of the host's; see direct for port 0
	bridge bool           // the address is the host's on one of the engine's bridges
}

// public reports whether other hosts can reach the binding's address.
func (b binding) public() bool { return !b.host.Addr().IsLoopback() && !b.bridge }

// direct reports whether the port is open only at the container's own address, as on a network of
// Docker in the gateway mode "routed".
func (b binding) direct() bool { return b.host.Port() == 0 }

// coversFamily reports whether the port is open at all IPv6 addresses of the host, or else at all IPv4 addresses.
func (b binding) coversFamily(ipv6 bool) bool {
	return b.host.Addr().IsUnspecified() && b.host.Addr().Is6() == ipv6 && !b.direct()
}

// rank is lowest for the binding to prefer on a host whose address is of a family.
func (b binding) rank(ipv6 bool) int {
	switch {
	case b.direct():
		return 5
	case b.bridge:
		return 4
	case !b.public():
		return 3
	case b.coversFamily(ipv6):
		return 0
	case b.host.Addr().IsUnspecified():
		return 2
	}
	return 1
}

// bindings returns the best binding of each published port.
func (c *container) bindings() []binding {
	return slices.CompactFunc(c.allBindings(), func(a, b binding) bool { return a.inside == b.inside })
}

// allBindings returns the bindings by port, and the best of each port first.
func (c *container) allBindings() []binding {
	var all []binding
	for key, published := range c.NetworkSettings.Ports {
		inside, ok := parsePort(key)
		for _, p := range published {
			ip, err := netip.ParseAddr(cmp.Or(p.HostIP, "0.0.0.0"))
			if outside, valid := parsePort(p.HostPort); ok && (valid || p.HostPort == "") && err == nil {
				ip = ip.Unmap()
				all = append(all, binding{inside, netip.AddrPortFrom(ip, uint16(outside.number)), c.bridges.contain(ip)})
			}
		}
	}
	slices.SortFunc(all, func(a, b binding) int {
		return cmp.Or(a.inside.compare(b.inside), cmp.Compare(a.rank(c.ipv6), b.rank(c.ipv6)), a.host.Compare(b.host))
	})
	return all
}

// numberAt returns the number of a binding's port at an address of the host. An invalid address means the worker's.
// Docker publishes a port once for each address family, and a number may lead to another container in the other
// family. Podman has one binding for both.
func (c *container) numberAt(address netip.Addr, b binding) (int, error) {
	if c.podman || !b.host.Addr().IsUnspecified() {
		return int(b.host.Port()), nil
	}
	ipv6 := c.ipv6
	if address.IsValid() {
		ipv6 = address.Is6()
	}
	for _, other := range c.allBindings() {
		if other.inside == b.inside && other.coversFamily(ipv6) {
			return int(other.host.Port()), nil
		}
	}
	family, all := "IPv4", "0.0.0.0"
	if ipv6 {
		family, all = "IPv6", "[::]"
	}
	return 0, fmt.Errorf("its address is %s, but its port %v is not published for %[1]s: run it with -p %[3]s::%[2]v", family, b.inside, all)
}

// sockets returns where other hosts reach the container. No address means the host's. named has the
// ports that its labels name, by service.
func (c *container) sockets(network string, named map[string]port) ([]string, []worker.Service, error) {
	addresses, direct := c.directAddresses(network)
	if !direct {
		return c.published(network, named)
	}
	if named = withDefaults(named, c.usablePorts(network)); len(named) == 0 {
		return nil, nil, c.portUnknown()
	}
	var services []worker.Service
	for _, name := range inOrder(named) {
		p := named[name]
		services = append(services, worker.Service{Name: name, Port: p.number, Protocol: p.protocol})
	}
	return addresses, services, nil
}

// directAddresses reports whether other hosts reach the container's own ports, and returns at which
// addresses. None means the host's.
func (c *container) directAddresses(network string) (addresses []string, direct bool) {
	if c.HostConfig.NetworkMode == "host" {
		return nil, true
	}
	own := c.NetworkSettings.Networks[network]
	addresses = strings.Fields(own.IPAddress + " " + own.GlobalIPv6Address) // either may be empty
	return addresses, len(addresses) > 0
}

// usablePorts returns the sorted ports that can become services without a label.
func (c *container) usablePorts(network string) []port {
	if _, direct := c.directAddresses(network); direct {
		return c.ownPorts()
	}
	return onOneAddress(slices.DeleteFunc(c.bindings(), binding.direct))
}

func (c *container) portUnknown() error {
	if c.HostConfig.NetworkMode == "host" { // Podman 4 does not report the image's EXPOSE then
		return errors.New("with --network host, the container's port is unknown, even if its image has EXPOSE: " +
			"add the label firebreak.port=PORT")
	}
	return errors.New("the container's port is unknown: add the label firebreak.port=PORT")
}

// swarmTask is a label of each container of a Swarm service.
const swarmTask = "com.docker.swarm.task.id"

// published is sockets for a container that is reached through ports of the host.
func (c *container) published(network string, named map[string]port) ([]string, []worker.Service, error) {
	bindings := c.bindings()
	if len(bindings) == 0 && c.Config.Labels[swarmTask] != "" {
		return nil, nil, errors.New("it publishes no port of its own, and Swarm's routing mesh leads to any container " +
			"of the service: create the service with --publish mode=host,target=PORT")
	}
	if len(bindings) == 0 {
		remedy := "run it with -p PORT"
		if network != "" {
			remedy += " or --network " + network
		}
		return nil, nil, errors.New("no other host can reach it, because it publishes no port: " + remedy)
	}
	if bindings = slices.DeleteFunc(bindings, binding.direct); len(bindings) == 0 {
		return nil, nil, errors.New("its ports are reachable only at the container's own address: set the key 'docker.network' to the container's network")
	}
	named = withDefaults(named, c.usablePorts(network))
	var address netip.Addr
	chosen := map[string]binding{} // by service
	for _, name := range inOrder(named) {
		p := named[name]
		i := slices.IndexFunc(bindings, func(b binding) bool { return b.inside == p })
		if i < 0 {
			return nil, nil, fmt.Errorf("label %s: %w", portLabel(name), notPublished(p, bindings))
		}
		host := bindings[i].host
		if bindings[i].bridge {
			return nil, nil, fmt.Errorf("other hosts cannot reach its address %v, which belongs to a bridge of Docker or Podman: "+
				"run it with -p %v, or publish that port on the host's address", host.Addr(), p)
		}
		if ip := host.Addr(); !ip.IsUnspecified() {
			if address.IsValid() && ip != address {
				return nil, nil, fmt.Errorf("label %s: port %v is published on %v, and another port on %v: "+
					"publish them on one address", portLabel(name), p, ip, address)
			}
			address = ip
		}
		chosen[name] = bindings[i]
	}
	var services []worker.Service
	for _, name := range inOrder(named) {
		number, err := c.numberAt(address, chosen[name])
		if err != nil {
			return nil, nil, err
		}
		services = append(services, worker.Service{Name: name, Port: number, Protocol: named[name].protocol})
	}
	if !address.IsValid() {
		return nil, services, nil
	}
	return []string{address.String()}, services, nil
}

// notPublished returns the error for a port that none of the bindings leads to.
func notPublished(p port, bindings []binding) error {
	for _, b := range bindings {
		if int(b.host.Port()) == p.number && b.inside.protocol == p.protocol {
			return fmt.Errorf("%v is the port on the host: use the port inside the container, %v", p, b.inside)
		}
	}
	return fmt.Errorf("the container does not publish its port %v: run it with -p %v, "+
		"or name a port inside the container, such as %v", p, p, bindings[0].inside)
}

func portLabel(service string) string { return strings.TrimSuffix(prefix+"port."+service, ".http") }

// onOneAddress returns the ports that one address of the host leads to. That address is public,
// unless none is.
func onOneAddress(bindings []binding) (ports []port) {
	anyPublic := slices.ContainsFunc(bindings, binding.public)
	var address netip.Addr
	for _, b := range bindings {
		ip := b.host.Addr()
		if !address.IsValid() && !ip.IsUnspecified() && b.public() == anyPublic {
			address = ip
		}
		if ip.IsUnspecified() || ip == address {
			ports = append(ports, b.inside)
		}
	}
	return ports
}

// ownPorts returns the ports that the container publishes for other hosts, or else those it exposes.
func (c *container) ownPorts() (ports []port) {
	for _, b := range c.bindings() {
		if b.public() {
			ports = append(ports, b.inside)
		}
	}
	if ports != nil {
		return ports
	}
	for key := range c.Config.ExposedPorts {
		if p, ok := parsePort(key); ok {
			ports = append(ports, p)
		}
	}
	slices.SortFunc(ports, port.compare)
	return ports
}

// mostUnnamed keeps a published range of ports from exceeding the limits of a machine.
const mostUnnamed = 16

// withDefaults returns the services of a container with these sorted ports. If its labels name only
// other services, the lowest TCP port that they leave is "http".
func withDefaults(named map[string]port, ports []port) map[string]port {
	if len(named) == 0 {
		return nameAll(ports)
	}
	taken := slices.Collect(maps.Values(named))
	i := slices.IndexFunc(ports, func(p port) bool { return p.protocol == "tcp" && !slices.Contains(taken, p) })
	if _, ok := named["http"]; !ok && i >= 0 {
		named = maps.Clone(named)
		named["http"] = ports[i]
	}
	return named
}

// nameAll names sorted ports: the lowest TCP port is "http", and the others like "tcp-9090".
func nameAll(ports []port) map[string]port {
	named := map[string]port{}
	for i, p := range ports[:min(len(ports), mostUnnamed)] {
		name := fmt.Sprintf("%s-%d", p.protocol, p.number)
		if i == 0 && p.protocol == "tcp" {
			name = "http"
		}
		named[name] = p
	}
	return named
}

// inOrder returns the names of services: TCP before UDP, and "http" before others. A check asks the
// first.
func inOrder(named map[string]port) []string {
	key := func(name string) string {
		if name == "http" {
			return named[name].protocol
		}
		return named[name].protocol + name
	}
	return slices.SortedFunc(maps.Keys(named), func(a, b string) int { return cmp.Compare(key(a), key(b)) })
}

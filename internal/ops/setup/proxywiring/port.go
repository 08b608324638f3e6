package proxywiring

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/serve/config"
)

// checkPorts returns an error if another program has a port that the proxy or the private name server
// needs. It asks ss, because a failed bind would not tell the proxy itself from another program.
func (p *Plan) checkPorts(ctx context.Context) error {
	sockets, err := run(ctx, "ss", "-Hlntup")
	if err != nil {
		p.Warnings = append(p.Warnings, "the proxy's ports were not checked: "+err.Error())
		return nil
	}
	proxy := p.Edge.Proxy
	runs := p.CheckRuns(ctx) == nil
	privateIP, _ := splitListener(proxy.Private)
	for line := range strings.Lines(sockets) {
		fields := strings.Fields(line) // protocol, state, two queues, local address, peer, processes
		if len(fields) < 5 {
			continue
		}
		address := fields[4]
		holder := "another program"
		if quoted := strings.Split(line, `"`); len(quoted) > 2 {
			holder = quoted[1]
		}
		isProxy := runs && holder == proxy.Kind
		switch {
		case fields[0] == "tcp" && !isProxy && collides(proxy, address):
			return fmt.Errorf("%s listens at %s, and the unit %s needs that port: stop it, and run this command again", holder, address, p.kind.unit)
		case proxy.Private != "" && holder != "firebreak" && overlap(address, privateIP.String()+":53"):
			return fmt.Errorf("%s listens at %s, and --private needs port 53 of %s: have it listen only on the addresses that it serves",
				holder, address, privateIP)
		}
	}
	return nil
}

// collides reports whether a TCP listener is in the way of one of the proxy's.
func collides(p config.Proxy, address string) bool {
	if p.Kind == "traefik" && overlap(address, p.Count) {
		return true
	}
	return overlap(address, p.HTTP) || overlap(address, p.HTTPS) || overlap(address, p.Health) || overlap(address, p.Private)
}

func overlap(a, b string) bool {
	ipA, portA := splitListener(a)
	ipB, portB := splitListener(b)
	return portA != "" && portA == portB && (!ipA.IsValid() || !ipB.IsValid() || ipA == ipB)
}

// splitListener splits an address as ss, HAProxy or edge.toml writes it. The zero IP means all addresses.
func splitListener(address string) (ip netip.Addr, port string) {
	i := strings.LastIndexByte(address, ':')
	if i < 0 {
		return ip, ""
	}
	name, _, _ := strings.Cut(address[:i], "%")
	if parsed, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil && !parsed.IsUnspecified() {
		ip = parsed.Unmap()
	}
	return ip, address[i+1:]
}

package routecheck

import (
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet/endpoint"
)

// firstPickedPort is the lowest port that Docker and Linux pick by themselves. No client can know such a port.
const firstPickedPort = 32768

// NeedsProxy is false only for a machine that declares no protocol of HTTP, and another one on a fixed port. A
// service http that declares nothing counts as HTTP, because the proxy sends its requests there.
func NeedsProxy(e endpoint.Endpoint) bool {
	fixed := false
	for _, s := range e.Services {
		switch protocol := strings.ToLower(s.Protocol); {
		case isHTTP(protocol):
			return true
		case isDeclared(protocol):
			fixed = fixed || s.Port > 0 && s.Port < firstPickedPort
		case endpoint.Format(s) == "http":
			return true
		}
	}
	return !fixed
}

// isHTTP reports whether proxies serve a protocol, in lower case. It knows more names than endpoint.Speaks,
// whose default serves the others.
func isHTTP(protocol string) bool {
	return strings.HasPrefix(protocol, "http") || strings.HasPrefix(protocol, "grpc") ||
		slices.Contains([]string{"h2", "h2c", "tls", "ws", "wss", "websocket"}, protocol)
}

// isDeclared reports whether a protocol is neither a default of the sources, nor a typo that counts as tcp.
func isDeclared(protocol string) bool {
	return protocol != "" && protocol != "tcp" && protocol != "udp" && Protocol(protocol) == nil
}

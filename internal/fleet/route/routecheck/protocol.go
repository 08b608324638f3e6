package routecheck

import (
	"fmt"
	"slices"
	"strings"
)

// routable are the protocols for which endpoint.Speaks gives the right answer.
var routable = []string{"", "tcp", "http", "http1", "http/1.1", "ws", "websocket", "https", "tls", "h2c", "http2", "grpc"}

// lookalikes are real protocols that are one letter away from another.
var lookalikes = []string{"http3", "httpu", "httpd", "htcp", "grpcs", "rpc", "drpc", "trpc", "brpc", "jrpc"}

// Protocol returns an error if a protocol looks like a misspelling of one that changes traffic. Any
// other name, such as "postgres", is free text that means TCP.
func Protocol(text string) error {
	given := strings.ToLower(text)
	if given == "udp" || slices.Contains(routable, given) || slices.Contains(lookalikes, given) {
		return nil
	}
	known := []string{"http", "https", "grpc", "h2c", "tcp", "udp"}
	if strings.HasSuffix(given, "s") {
		known = known[1:] // "htts" lacks a letter of https
	}
	for _, name := range known {
		// Many protocols differ from a short name by one letter: rdp, scp, sctp.
		if swapped(given, name) || len(name) > len("tcp") && oneLetterOff(given, name) {
			return fmt.Errorf("protocol %q is unknown, and counts as tcp: change it to %s", text, name)
		}
	}
	return nil
}

// swapped reports whether a is b with two adjacent letters exchanged.
func swapped(a, b string) bool {
	for i := range len(b) - 1 {
		if a == b[:i]+b[i+1:i+2]+b[i:i+1]+b[i+2:] {
			return true
		}
	}
	return false
}

// oneLetterOff reports whether a is b with one letter added, removed or replaced.
func oneLetterOff(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a = a[1:]
		b = b[1:]
	}
	restOfA := a[min(1, len(a)):]
	restOfB := b[min(1, len(b)):]
	return restOfA == b || a == restOfB || restOfA == restOfB
}

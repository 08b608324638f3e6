package endpoint

import (
	"slices"
	"strings"
)

// HostNames are the host names and wildcards in the labels of a machine's routes. Machines of one region
// with equal labels share one value. Package catalog exports this type, so it has no methods.
type HostNames struct {
	Own []string // sorted
}

// ServesHost reports whether a machine may serve the routes of a host name or wildcard: its labels must
// name it, or its wildcard. The empty host stands for a request without a route, which all machines serve.
func ServesHost(e *Endpoint, host string) bool { return host == "" || NamesHost(e.HostNames, host) }

// NamesHost reports whether a machine's labels have a host name, or its wildcard. names may be nil.
func NamesHost(names *HostNames, host string) bool {
	if names == nil || len(names.Own) == 0 {
		return false
	}
	_, found := slices.BinarySearch(names.Own, host)
	if !found && names.Own[0][0] == '*' { // wildcards come first
		_, found = slices.BinarySearch(names.Own, wildcardOf(host))
	}
	return found
}

// wildcardOf returns the wildcard that covers a host.
func wildcardOf(host string) string {
	_, domain, _ := strings.Cut(host, ".")
	return "*." + domain
}

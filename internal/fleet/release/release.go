// Package release holds the release number, and defines which releases work together. It also
// describes a fleet in the middle of an upgrade: which processes run which version, and which
// features are unavailable until the older processes are upgraded.
//
// One number, the protocol, covers all messages between processes. A release supports its own
// protocol and at least the protocol of the previous release.
//
// To start a new release, raise [Number], add a row to the table in CHANGELOG.md, and
// point .ci/previous at the last commit of the previous release.
package release

import (
	"cmp"
	"slices"
)

// Number is the number of this release. The program and the packages take their version from it.
const Number = "0.7.0"

// Protocol is a version of the messages between processes.
type Protocol uint32

// A release that adds a frame, a request or a field on which others rely raises Newest. It
// raises Oldest only up to the Newest of the release before it.
const (
	Oldest Protocol = 2 // release 0.2
	Issuer Protocol = 4 // adds the issuer; release 0.3 has protocol 3
	Expiry Protocol = 5 // adds the expiry of short-lived hosts, and gateways that step down
	Newest          = Expiry
)

// Of returns the protocol of a process from the number in its status. A process of protocol
// 2 sends no number.
func Of(number uint32) Protocol { return max(Protocol(number), 2) }

// Process is one process of a fleet.
type Process struct {
	Role     string // region, global, router or edge
	Name     string
	Version  string   // of its program; empty if it is not known
	Protocol Protocol // the newest that it supports; zero if it is not known
}

// Version is the processes that run one version of the program.
type Version struct {
	Version   string   `json:"version"` // empty for the processes whose version is not known
	Processes []string `json:"processes"`
}

// Versions groups processes by their version. Newer protocols come first, and the unknown
// version comes last. The processes keep their order.
func Versions(all []Process) []Version {
	out := []Version{}
	newest := map[string]Protocol{}
	for _, p := range all {
		i := slices.IndexFunc(out, func(v Version) bool { return v.Version == p.Version })
		if i < 0 {
			i, out = len(out), append(out, Version{Version: p.Version})
		}
		out[i].Processes = append(out[i].Processes, p.Name)
		if p.Version != "" {
			newest[p.Version] = max(newest[p.Version], p.Protocol)
		}
	}
	slices.SortFunc(out, func(a, b Version) int {
		return cmp.Or(cmp.Compare(newest[b.Version], newest[a.Version]), cmp.Compare(b.Version, a.Version))
	})
	return out
}

// features lists what a fleet can rely on once all processes of a role support a protocol.
// firebreak status prints the texts in the column "TO GET".
var features = []struct {
	since      Protocol
	role, what string // an empty role means all
}{
	{3, "region", "the 'follow' and 'machine confirm' commands, paginated machine lists, and gossip.probe_interval"},
	{3, "region", "protection against a machine list that reuses the addresses of running machines"},
	{3, "global", "gossip.probe_interval, and protection against removing a region that reported in the last 24 hours"},
	{3, "router", "canaries for all proxies, edges that watch all apps, and the settings 'routers' and 'no_canary'"},
	{3, "", "marking lookup results as stale while half of a region's nodes are unreachable"},
	{4, "", "the 'join', 'leave', 'revoke' and 'authority' commands"},
	{5, "region", "the expiry of short-lived hosts, surplus gateways that step down, and the limit on rewrites"},
	{5, "router", "the expiry of short-lived hosts, surplus gateways that step down, and 'host list'"},
	{5, "global", "tokens for short-lived hosts"},
}

// Wait is a feature that does not work everywhere until some processes are upgraded.
type Wait struct {
	What string   `json:"what"`
	For  []string `json:"for"`
}

// Waits returns the features that wait for processes of an older protocol. A process of an unknown
// protocol is not counted: [Versions] lists it.
func Waits(all []Process) []Wait {
	out := []Wait{}
	for _, f := range features {
		w := Wait{What: f.what}
		for _, p := range all {
			if (f.role == "" || p.Role == f.role) && p.Protocol != 0 && p.Protocol < f.since {
				w.For = append(w.For, p.Name)
			}
		}
		if len(w.For) > 0 {
			out = append(out, w)
		}
	}
	return out
}

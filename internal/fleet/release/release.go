// Package release says which releases work together, and describes a fleet in the middle of
// an upgrade: which processes run which version, and what waits for the last of them.
//
// One number, the protocol, stands for everything that a release says to other processes. A
// release speaks its own protocol and that of the release before it.
package release

import (
	"cmp"
	"slices"
)

// Protocol is a version of what processes say to each other.
type Protocol uint32

// A release that adds a frame, a question or a field on which others rely raises Newest. It
// raises Oldest only up to the Newest of the release before it.
const (
	Oldest Protocol = 2 // of release b727739
	Issuer Protocol = 4 // adds the issuer; release 72471ec speaks 3
	Newest          = Issuer
)

// Of returns the protocol of a process from the number in its status. A process of protocol
// 2 sends no number.
func Of(number uint32) Protocol { return max(Protocol(number), 2) }

// Process is one process of a fleet.
type Process struct {
	Role     string // region, global, router or edge
	Name     string
	Version  string   // of its program; empty if it is not known
	Protocol Protocol // the newest that it speaks; zero if it is not known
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

// features lists what a fleet can rely on once all processes of a role speak a protocol.
// docs/guides/upgrade.md has the same list.
var features = []struct {
	since      Protocol
	role, what string // an empty role means all
}{
	{3, "region", "the commands follow and machine confirm, pages of machine lists, the key gossip.probe_interval"},
	{3, "region", "the refusal of a machine list that takes the addresses of running machines"},
	{3, "global", "the key gossip.probe_interval, and the refusal to remove a region that reported within a day"},
	{3, "router", "canaries for every proxy, edges that watch all apps, the keys routers and no_canary"},
	{3, "", "stale lookups while half of a region's nodes are silent"},
	{4, "", "the commands join, leave, revoke and authority"},
}

// Wait is something that does not work everywhere until some processes are upgraded.
type Wait struct {
	What string   `json:"what"`
	For  []string `json:"for"`
}

// Waits returns what waits for processes of an older protocol. A process of an unknown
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

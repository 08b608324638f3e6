package overview

import (
	"cmp"
	"net"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
)

// HostList is the roster by host.
type HostList struct {
	Hosts   []Host `json:"hosts" doc:"sorted by name"`
	Expired int    `json:"expired" doc:"the number of short-lived nodes that have expired, whether they are listed or not"`
	Current bool   `json:"current" doc:"false if no global node has told its members, so hosts that have only just joined or left may be wrong, and tokens may be missing"`
}

// Host is the processes that have one name, different roles, and no different addresses.
type Host struct {
	Name       string     `json:"name"`
	Address    string     `json:"address" doc:"without a port; empty if unknown"`
	ShortLived bool       `json:"short_lived" doc:"true if it leaves the list by itself"`
	Roles      []HostRole `json:"roles"`
}

// HostRole is one process of a host.
type HostRole struct {
	Role     string `json:"role" doc:"region, global, router or edge"`
	Region   string `json:"region" doc:"the region of a node, or the home of an edge"`
	Address  string `json:"address" doc:"host:port of its gRPC, or of an edge's metrics; empty if unknown"`
	Version  string `json:"version" doc:"empty if unknown"`
	Token    string `json:"token" doc:"id of the token that it joined with; empty if unknown, and for a manually issued certificate"`
	JoinedMS int64  `json:"joined_unix_ms" doc:"zero if unknown, and for a manually issued certificate"`
	State    string `json:"state" doc:"ready, unready, joining, unstarted, suspected, dead, restarting, draining, stopped, unreachable, revoked or expired"`
}

// Hosts returns the hosts that have a role in a region, or all if region is empty.
func (f *Fleet) Hosts(region string, withExpired bool) HostList {
	out := HostList{Hosts: []Host{}, Current: f.HasMembers}
	inRegion := func(r HostRole) bool { return region == "" || r.Region == region }
	byName := hostsByName{}
	for _, n := range slices.Concat(f.Nodes, f.Expired) {
		r := HostRole{n.Role, n.Region, n.GRPC, n.Version, n.Member.Token, n.Member.JoinedMS, hostState(n.State, n.Ready, n.Revoked || n.Member.Revoked)}
		if n.State == alarm.Expired && inRegion(r) {
			out.Expired++
		}
		if n.State != alarm.Expired || withExpired {
			byName.add(n.Name, fleet.IsShortLived(n.Name), r)
		}
	}
	for _, e := range f.Edges {
		r := HostRole{alarm.RoleEdge, e.Home, e.Metrics, e.Version, e.Member.Token, e.Member.JoinedMS, hostState(e.State, e.Ready, e.Member.Revoked)}
		byName.add(e.Name, e.ShortLived, r)
	}
	for _, hosts := range byName {
		for _, h := range hosts {
			if slices.ContainsFunc(h.Roles, inRegion) {
				out.Hosts = append(out.Hosts, *h)
			}
		}
	}
	slices.SortStableFunc(out.Hosts, func(a, b Host) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func hostState(state string, ready, revoked bool) string {
	switch {
	case state == alarm.Alive && ready:
		return "ready"
	case state == alarm.Alive:
		return "unready"
	case revoked:
		return "revoked"
	}
	return state
}

// hostsByName has several hosts for a name that is used in several regions.
type hostsByName map[string][]*Host

func (b hostsByName) add(name string, shortLived bool, r HostRole) {
	address, _, _ := net.SplitHostPort(r.Address) // empty if it is unknown
	if net.ParseIP(address).IsUnspecified() {
		address = ""
	}
	excludes := func(other HostRole) bool {
		return other.Role == r.Role || address == "" && r.Region != "" && other.Region != "" && other.Region != r.Region
	}
	for _, h := range b[name] {
		if (address == "" || h.Address == "" || h.Address == address) && !slices.ContainsFunc(h.Roles, excludes) {
			h.Address = cmp.Or(h.Address, address)
			h.ShortLived = h.ShortLived && shortLived
			h.Roles = append(h.Roles, r)
			return
		}
	}
	b[name] = append(b[name], &Host{name, address, shortLived, []HostRole{r}})
}

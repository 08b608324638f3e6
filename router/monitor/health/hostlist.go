package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

// hostList is one global node's list of hosts, by role and region.
type hostList map[key]*globalv1.HostGroup

// updated returns the list after an answer, which omits the groups that have not changed.
func (l hostList) updated(answer *globalv1.HostList) hostList {
	next := hostList{}
	for _, g := range answer.GetGroups() {
		k := key{role: g.GetRole(), region: g.GetRegion()}
		isValid := isShared(k.role) && k.region == "" || k.role == alarm.RoleRegion && fleet.Region(k.region).Check() == nil
		if g.GetOmitted() {
			next[k] = l[k]
		} else if isValid {
			g.Hosts = slices.DeleteFunc(g.Hosts, func(h *globalv1.Host) bool {
				return fleet.Worker(h.GetName()).Check() != nil || h.GetAddress() != "" && !isDialable(h.GetAddress()) ||
					max(len(h.GetAddress()), len(h.GetToken())) > maxAddress
			})
			next[k] = g
		}
	}
	return next
}

// digests returns the value of [Target.KnownHosts].
func (l hostList) digests() string {
	var all []byte
	for _, g := range l {
		all = append(all, g.GetDigest()...)
	}
	return string(all)
}

// host is what the global nodes together say of one name. Its zero value means that none lists it.
type host struct {
	address, token  string
	joinedMS        int64
	certificateEnds int64 // only if it has left

	unstarted, follows, revoked, left bool
}

// with adds the word of one more global node. Of two hosts with one name, the later one counts.
func (h host) with(m *globalv1.Host) host {
	if m.GetJoinedUnixMs() < h.joinedMS {
		return h
	}
	if m.GetJoinedUnixMs() > h.joinedMS {
		h = host{joinedMS: m.GetJoinedUnixMs(), token: m.GetToken(), unstarted: true}
	}
	if h.address == "" || m.GetFollows() {
		h.address = m.GetAddress()
	}
	h.certificateEnds = max(h.certificateEnds, m.GetCertificateEndsUnixMs())
	h.unstarted = h.unstarted && m.GetUnstarted()
	h.follows = h.follows || m.GetFollows()
	h.revoked = h.revoked || m.GetRevoked()
	h.left = h.left || m.GetLeft()
	return h
}

// isVouched reports whether the issuer's word alone puts the host into the roster. A host that has run
// and is silent may have been evicted or forgotten, which the issuer does not learn.
func (h host) isVouched() bool { return !h.revoked && (h.unstarted || h.follows) }

// hearHosts takes a global node's list of hosts, which is nil if it has none.
func (c *Collector) hearHosts(global *Process, answer *globalv1.HostList) {
	if answer == nil {
		return
	}
	global.hosts = global.hosts.updated(answer)
	if c.hosts == nil {
		c.hosts = map[key]host{}
	}
	for k, g := range global.hosts {
		for _, m := range g.GetHosts() {
			k.name = m.GetName()
			c.hosts[k] = c.hosts[k].with(m)
		}
	}
}

// Join says that a host has joined the fleet with a token.
type Join struct {
	Role, Region, Name string
	Token              string // its id
	AtMS               int64  // by the clock of a global node
}

// offerJoinsFor lets a router that was down learn of joins.
const offerJoinsFor = 24 * time.Hour

// recentJoins returns the joins that the global nodes have listed in this round, the oldest first. A
// member without a token has not just joined: an issuer that lost its disk has recorded it again.
func (c *Collector) recentJoins(now time.Time) (out []Join) {
	for k, h := range c.hosts {
		if h.token != "" && h.joinedMS > now.Add(-offerJoinsFor).UnixMilli() {
			out = append(out, Join{k.role, k.region, k.name, h.token, h.joinedMS})
		}
	}
	slices.SortFunc(out, func(a, b Join) int { return cmp.Or(cmp.Compare(a.AtMS, b.AtMS), cmp.Compare(a.Name, b.Name)) })
	return out
}

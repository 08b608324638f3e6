package issuer

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
	globalv1 "github.com/firebreak-dev/firebreak/proto/firebreak/global/v1"
)

const (
	// startWithin is how long after its join a short-lived host is listed without following this node.
	startWithin = 10 * time.Minute

	// A group lists its latest departures. Beyond that number it lists the recent ones, so that a
	// large region can leave at once.
	minDepartures   = 256
	maxDepartures   = 2000
	recentDeparture = time.Hour

	maxHostBytes = 2 << 20 // in one answer; further groups come with the next one
	digestBytes  = 8
)

// Hosts returns the members that routers need, or nil until this node has caught up. It omits the
// hosts of the groups whose digests are in known. Short-lived hosts that have vanished are in no group.
func (s *Issuer) Hosts(known []byte) *globalv1.HostList {
	if s.cfg.Ready() != nil {
		return nil
	}
	out := &globalv1.HostList{}
	streams := s.quotas.openStreams()
	size := 0
	for _, g := range s.registry.groups() {
		if g.role == identity.Operator {
			continue
		}
		one := &globalv1.HostGroup{Role: string(roleOf(identity.ID{Role: g.role})), Region: g.region, Hosts: s.hostsIn(g, streams)}
		data, _ := proto.Marshal(one) // it fails only for invalid UTF-8, and all texts were checked
		sum := sha256.Sum256(data)
		one.Digest = sum[:digestBytes]
		one.Omitted = bytes.Contains(known, one.Digest) || size+len(data) > maxHostBytes
		if one.Omitted {
			one.Hosts = nil
		} else {
			size += len(data)
		}
		out.Groups = append(out.Groups, one)
	}
	return out
}

// hostsIn returns the listed hosts of a group, sorted by name.
func (s *Issuer) hostsIn(g group, streams map[identity.Holder]int) (out []*globalv1.Host) {
	now := s.cfg.Now()
	newSince := now.Add(-timescale.Of(startWithin)).UnixMilli()
	var left []member
	hasVanished := func(m member) bool {
		return m.shortLived && !m.hasLeft() && m.info.GetJoinedUnixMs() <= newSince && streams[m.Holder] == 0
	}
	for _, m := range s.registry.owners(g, now, hasVanished) {
		if m.ID.IsReader() { // a person, whom no router should expect
			continue
		}
		if m.hasLeft() {
			left = append(left, m)
		} else if m.info.GetExpiresUnixMs() > now.UnixMilli() {
			out = append(out, m.host(streams[m.Holder] > 0))
		}
	}
	slices.SortFunc(left, func(a, b member) int { return cmp.Or(b.revokedAt.Compare(a.revokedAt), byAge(a, b)) })
	for i, m := range left[:min(len(left), maxDepartures)] {
		if i < minDepartures || now.Sub(m.revokedAt) < recentDeparture {
			out = append(out, m.host(false))
		}
	}
	slices.SortFunc(out, func(a, b *globalv1.Host) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return out
}

func (m member) host(follows bool) *globalv1.Host {
	h := &globalv1.Host{
		Name: m.ID.Name, Address: m.info.GetAddresses().GetGrpc(), Token: m.info.GetToken(), JoinedUnixMs: m.info.GetJoinedUnixMs(),
		Unstarted: m.info.GetUnstarted(), Follows: follows, Revoked: m.revocation != nil, Left: m.hasLeft(),
	}
	if h.Left { // otherwise each renewal would change the group's digest
		h.CertificateEndsUnixMs = m.info.GetExpiresUnixMs()
	}
	return h
}

// hasLeft reports whether an operator has made the member leave, or it has revoked itself.
func (m member) hasLeft() bool {
	return m.revocation != nil && (m.removed || len(m.revocation.GetHostKey()) > 0)
}

// owners returns the member that has each name of a group: a live one, or else the last that joined.
// skip runs under the lock.
func (r *registry) owners(g group, now time.Time, skip func(member) bool) map[string]member {
	r.mu.Lock()
	defer r.mu.Unlock()
	owners := map[string]member{}
	for _, m := range r.members[g] {
		if skip(m) {
			continue
		}
		other := owners[m.ID.Name]
		wins := m.isLive(now)
		if wins == other.isLive(now) {
			wins = byAge(m, other) > 0
		}
		if wins {
			owners[m.ID.Name] = m
		}
	}
	return owners
}

// openStreams returns the number of streams of each member that has one.
func (q *quotas) openStreams() map[identity.Holder]int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return maps.Clone(q.streams)
}

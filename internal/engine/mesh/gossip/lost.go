package gossip

import (
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const (
	// recentLoss is how long a lost peer counts for the size of the cluster, which sets the pace of dials.
	// It may only be overloaded.
	recentLoss = 10 * time.Minute

	// keepEvicted is how many evicted peers are still dialed. The two sides of a long partition may have
	// evicted each other.
	keepEvicted = 32
)

// isLost reports whether the peer is neither connected nor alive in the membership.
func (p *peer) isLost() bool { return p.link == nil && !p.memberAlive }

// byLoss returns the names of the peers that are not lost, and those of the lost ones with the latest
// loss first. The caller holds mu.
func (t *peerTable) byLoss() (present, lost []record.Node) {
	for _, node := range t.names {
		if t.peers[node].isLost() {
			lost = append(lost, node)
		} else {
			present = append(present, node)
		}
	}
	slices.SortStableFunc(lost, func(a, b record.Node) int { return t.peers[b].changedAt.Compare(t.peers[a].changedAt) })
	return present, lost
}

// latestFirst returns all peers in the order of byLoss.
func (t *peerTable) latestFirst() []mesh.Peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]mesh.Peer, 0, len(t.peers))
	for _, node := range slices.Concat(t.byLoss()) {
		out = append(out, t.peers[node].describe())
	}
	return out
}

// countLongLost updates longLost.
func (t *peerTable) countLongLost() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.longLost = 0
	for _, p := range t.peers {
		if p.isLost() && time.Since(p.changedAt) > recentLoss {
			t.longLost++
		}
	}
}

// forgetEvicted forgets the lost peers that were evicted, except the latest. isEvicted may be nil.
func (t *peerTable) forgetEvicted(isEvicted func(record.Node, uint64) bool) {
	if isEvicted == nil || !t.anyLost() {
		return
	}
	evicted := slices.DeleteFunc(t.latestFirst(), func(p mesh.Peer) bool { return p.IsAlive() || !isEvicted(p.Node, p.Boot) })
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range evicted[min(len(evicted), keepEvicted):] {
		if p := t.peers[e.Node]; p != nil && p.isLost() {
			t.forget(e.Node)
		}
	}
}

func (t *peerTable) anyLost() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.isLost() {
			return true
		}
	}
	return false
}

// forgetOldest forgets the peer that was lost first, and reports whether there was one. The caller holds mu.
func (t *peerTable) forgetOldest() bool {
	_, lost := t.byLoss()
	if len(lost) > 0 {
		t.forget(lost[len(lost)-1])
	}
	return len(lost) > 0
}

// forget removes a lost peer. The caller holds mu.
func (t *peerTable) forget(node record.Node) {
	delete(t.peers, node)
	i, _ := slices.BinarySearch(t.names, node)
	t.names = slices.Delete(t.names, i, i+1)
	t.markChanged(node)
}

// unmet returns the targets that are not in the table. It reuses the slice.
func (t *peerTable) unmet(targets []dialTarget) []dialTarget {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(targets, func(d dialTarget) bool { return t.peers[d.node] != nil })
}

// lostTargets returns the peers without a connection, the latest loss first, and the addresses of the others.
func (t *peerTable) lostTargets() (lost []dialTarget, reached map[netip.AddrPort]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	reached = make(map[netip.AddrPort]bool)
	for _, node := range slices.Concat(t.byLoss()) {
		p := t.peers[node]
		// A link that has been unresponsive for long counts as none: QUIC retries it less
		// and less often, though the network may work again.
		gone := p.link == nil || p.link == p.unresponsive && time.Since(p.link.unresponsiveSince) > 2*t.tuning.rejoinInterval
		if gone && !p.memberAlive {
			lost = append(lost, dialTarget{node, p.info.address})
		} else {
			reached[p.info.address] = true
		}
	}
	return lost, reached
}

package gossip

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// peer is the state of one other node. Guarded by peerTable.mu.
type peer struct {
	info             nodeInfo // the newest data about the node, from its hello or from the membership
	version          string   // of its program, as it said on its last link; empty if it did not
	memberAlive      bool     // membership says that it is alive
	link             *link    // nil if there is none
	doubted          *link    // the link that must be verified by a ping; nil once the peer answers
	unresponsive     *link    // the same link, after the peer did not answer a ping
	leaveState       mesh.State
	leaveIncarnation incarnation // the incarnation that announced leaveState
	dial             dialState
	changedAt        time.Time // of its last change; for a lost peer, about when it was lost
	described        nodeInfo  // the info that description was made of
	description      mesh.Peer // saves formatting the address at each call of describe
}

// describe returns the peer as other packages see it.
func (p *peer) describe() mesh.Peer {
	if p.described != p.info {
		p.described, p.description = p.info, p.info.peer(0)
	}
	out := p.description
	out.State = p.state()
	return out
}

// state combines the sources: the state that the node announced when it left counts most,
// then a working connection, then the membership.
func (p *peer) state() mesh.State {
	switch {
	case p.hasLeft():
		return p.leaveState
	case p.link != nil && p.link != p.doubted:
		return mesh.Alive
	case p.link != nil && p.link == p.unresponsive:
		return mesh.Dead
	case p.memberAlive, p.link != nil:
		return mesh.Suspected
	}
	return mesh.Dead
}

// hasLeft reports whether the node's newest incarnation announced that it leaves.
func (p *peer) hasLeft() bool {
	return p.leaveState != 0 && p.leaveIncarnation == p.info.incarnation
}

// usableLink returns the link for frames and questions: nil if the peer counts as dead.
func (p *peer) usableLink() *link {
	if p.link == p.unresponsive {
		return nil
	}
	return p.link
}

// peerTable has the state of all other nodes. Its methods only read or change that state:
// they neither send nor wait. Safe for concurrent use.
type peerTable struct {
	// Constant.
	self     record.Node
	tuning   tuning
	notify   chan struct{} // of size 1: changed is not empty
	maintain chan struct{} // of size 1: a connection may be missing or must be verified

	overload overload

	mu       sync.Mutex
	peers    map[record.Node]*peer
	names    []record.Node        // the keys of peers, sorted
	changed  map[record.Node]bool // since the last takeChanged
	longLost int                  // peers that were lost for longer than recentLoss at the last survey
	pace     dialPace
	stopped  bool // no new links are accepted
}

func newPeerTable(self record.Node, t tuning) *peerTable {
	return &peerTable{
		self: self, tuning: t, notify: make(chan struct{}, 1), maintain: make(chan struct{}, 1),
		peers: make(map[record.Node]*peer), changed: make(map[record.Node]bool),
	}
}

// entry returns the entry of a node. In a full table it replaces the peer that was lost first, or returns
// nil if none is lost. The caller holds mu.
func (t *peerTable) entry(node record.Node) *peer {
	p := t.peers[node]
	if p == nil && (len(t.peers) < maxPeers || t.forgetOldest()) {
		p = &peer{}
		t.peers[node] = p
		i, _ := slices.BinarySearch(t.names, node)
		t.names = slices.Insert(t.names, i, node)
	}
	return p
}

// markChanged makes the notifier tell the handler about a node. The caller holds mu.
func (t *peerTable) markChanged(node record.Node) {
	if p := t.peers[node]; p != nil {
		p.changedAt = time.Now()
	}
	t.changed[node] = true
	wakeup.Send(t.notify)
}

// linkOf returns the link to a node, or nil.
func (t *peerTable) linkOf(node record.Node) *link {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil {
		return p.link
	}
	return nil
}

// usableLinkTo returns the usableLink of a node.
func (t *peerTable) usableLinkTo(node record.Node) *link {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil {
		return p.usableLink()
	}
	return nil
}

// linkAt returns the link to the peer that advertises addr, or nil.
func (t *peerTable) linkAt(addr netip.AddrPort) *link {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.link != nil && p.info.address == addr {
			return p.link
		}
	}
	return nil
}

// links returns the current links.
func (t *peerTable) links() []*link {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*link
	for _, p := range t.peers {
		if p.link != nil {
			out = append(out, p.link)
		}
	}
	return out
}

// stop makes the table refuse new links, and returns the current ones.
func (t *peerTable) stop() []*link {
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	return t.links()
}

// all returns the known peers, sorted by name.
func (t *peerTable) all() []mesh.Peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := make([]mesh.Peer, 0, len(t.peers))
	for _, node := range t.names {
		p := t.peers[node]
		peer := p.describe()
		peer.Version = p.version
		out = append(out, peer)
	}
	return out
}

// install makes l the link to its peer and returns the link that it replaces. If both nodes
// dialed at about the same time, the link dialed by the node with the lower name stays. So
// both nodes keep the same one.
func (t *peerTable) install(l *link) (*link, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	about := *l.info.Load()
	p := t.entry(l.node)
	if p == nil || t.stopped {
		return nil, &RefusedError{Code: closeBye, Reason: "this node accepts no more peers"}
	}
	old := p.link
	if old != nil && old.alive() && old.info.Load().incarnation == about.incarnation &&
		l.since.Sub(old.since) < simultaneous && t.preferred(old) && !t.preferred(l) {
		return nil, &RefusedError{Code: closeExtra, Reason: "these two nodes already have a connection"}
	}
	p.link, p.info, p.version = l, about, ""
	t.markChanged(l.node)
	return old, nil
}

// preferred reports whether l was dialed by the node with the lower name.
func (t *peerTable) preferred(l *link) bool { return l.dialed == (t.self < l.node) }

// remove removes a link whose connection has ended because of cause. It reports whether the
// peer has lost its connection by that, while this node goes on.
func (t *peerTable) remove(l *link, cause error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[l.node]
	if p == nil || p.link != l {
		return false
	}
	p.link = nil
	if app, ok := errors.AsType[*quicgo.ApplicationError](cause); ok && app.Remote && app.ErrorCode == closeLeaving && p.leaveIncarnation != p.info.incarnation {
		p.leaveState, p.leaveIncarnation = mesh.Restarting, p.info.incarnation // its announcement was lost
		if app.ErrorMessage == reasonDraining {
			p.leaveState = mesh.Draining
		}
	}
	if p.doubted == l {
		p.doubted, p.unresponsive = nil, nil
	}
	t.markChanged(l.node)
	wakeup.Send(t.maintain)
	return !t.stopped
}

// updateInfo stores a later hello of a peer, which has a new incarnation or gateway address.
func (t *peerTable) updateInfo(l *link, about nodeInfo) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.setInfo(about)
	if p := t.peers[l.node]; p != nil && p.link == l {
		p.info = about
		t.markChanged(l.node)
	}
}

// recordVersion stores the version of a peer's program.
func (t *peerTable) recordVersion(l *link, version string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[l.node]; p != nil && p.link == l {
		p.version = version
	}
}

// recordLeave stores that an incarnation of a node announced that it leaves.
func (t *peerTable) recordLeave(node record.Node, w incarnation, s mesh.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil && p.info.incarnation == w {
		p.leaveState, p.leaveIncarnation = s, w
		t.markChanged(node)
	}
}

// hasLeft reports whether the node's newest incarnation announced that it leaves.
func (t *peerTable) hasLeft(node record.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	return p != nil && p.hasLeft()
}

// memberAlive stores that membership has a node that is alive or announces that it leaves.
// It returns the link to an earlier incarnation, or nil. If that one is dead, the caller must close it.
func (t *peerTable) memberAlive(s mesh.State, about nodeInfo) (earlier *link, dead bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.entry(about.node)
	if p == nil {
		return nil, false
	}
	if l := p.link; l != nil && l.info.Load().incarnation.boot < about.incarnation.boot {
		earlier, dead = l, l == p.unresponsive
	}
	if dead {
		p.link = nil
	}
	p.memberAlive, p.doubted, p.unresponsive = true, nil, nil
	if p.link == nil && about.incarnation.boot >= p.info.incarnation.boot {
		if about.address != p.info.address || about.incarnation != p.info.incarnation {
			p.dial = dialState{}
		}
		about.protocol = p.info.protocol
		p.info = about
	}
	if s != mesh.Alive && about.incarnation == p.info.incarnation {
		p.leaveState, p.leaveIncarnation = s, about.incarnation
	}
	t.markChanged(about.node)
	wakeup.Send(t.maintain)
	return earlier, dead
}

// memberDead stores that membership calls a node dead. If it is connected, its link must be
// verified.
func (t *peerTable) memberDead(node record.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[node]; p != nil && node != t.self {
		p.memberAlive, p.doubted = false, p.link
		t.markChanged(node)
		wakeup.Send(t.maintain)
	}
}

// doubt stores that a link must be verified, unless membership has learned of its peer meanwhile.
func (t *peerTable) doubt(l *link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.peers[l.node]; p != nil && p.link == l && !p.memberAlive {
		p.doubted = l
		t.markChanged(l.node)
		wakeup.Send(t.maintain)
	}
}

// alone reports whether the membership has no other live node.
func (t *peerTable) alone() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.memberAlive {
			return false
		}
	}
	return true
}

// missesMember reports whether the peer of a link is not alive in memberlist, although it is
// connected and answers.
func (t *peerTable) missesMember(l *link) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[l.node]
	return p != nil && p.link == l && p.unresponsive != l && !p.memberAlive && time.Since(l.since) > t.tuning.rejoinInterval/5
}

// takeChanged returns the nodes that changed since the last call, sorted by name.
func (t *peerTable) takeChanged() []record.Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := slices.Sorted(maps.Keys(t.changed))
	clear(t.changed)
	return out
}

// notification is what the handler was last told about a node.
type notification struct {
	peer mesh.Peer
	link *link
}

func (t *peerTable) notification(node record.Node) (notification, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	if p == nil {
		return notification{}, false
	}
	return notification{p.describe(), p.usableLink()}, true
}

// notifyChanges tells the handler about changed peers, one at a time and with their latest
// state. If a link was replaced, it reports the peer as disconnected and connected again,
// since frames may have been lost. Frames of a link are delivered only after this report.
func notifyChanges(ctx context.Context, t *peerTable, h mesh.Handler) {
	last := make(map[record.Node]notification)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.notify:
		}
		for _, node := range t.takeChanged() {
			now, ok := t.notification(node)
			was := last[node]
			if !ok { // the table has forgotten it
				delete(last, node)
				if was.link != nil || was.peer.IsAlive() {
					was.peer.State = mesh.Dead
					h.PeerChanged(was.peer, false)
				}
				continue
			}
			if now == was {
				continue
			}
			if was.link != nil && now.link != nil && was.link != now.link {
				h.PeerChanged(was.peer, false)
			}
			last[node] = now
			h.PeerChanged(now.peer, now.link != nil)
			if now.link != nil && !now.link.isAnnounced {
				now.link.isAnnounced = true
				close(now.link.announced)
			}
		}
	}
}

package gossip

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

// dialState is the state of dialing a live peer. Guarded by peerTable.mu.
type dialState struct {
	missingSince time.Time // when the link was first found missing; zero if it is not missing
	notBefore    time.Time // the next attempt must not start earlier
	failed       bool      // an attempt has failed since
	busy         bool      // an attempt is in progress
	wait         *backoff.Backoff
}

// higherNameDelay is how long the node with the higher name of a pair waits for the other
// one to dial. It is longer than a handshake on a busy host, so that few pairs dial twice.
const higherNameDelay = 2 * time.Second

type dialTarget struct {
	node record.Node
	addr netip.AddrPort
}

// startDials returns up to n live peers without a link that are due to be dialed, as far as the pace
// allows. The caller must dial them and then call endDial.
func (t *peerTable) startDials(n int, refused map[record.Node]bool) []dialTarget {
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []dialTarget
	for node, p := range t.peers {
		d := &p.dial
		if p.link != nil || !p.memberAlive || refused[node] || p.state() != mesh.Suspected {
			if !d.busy {
				*d = dialState{}
			}
			continue
		}
		if d.missingSince.IsZero() {
			d.missingSince, d.wait = now, t.tuning.newBackoff()
			if t.self > node {
				d.notBefore = now.Add(higherNameDelay)
			}
		}
		if d.busy || now.Before(d.notBefore) || len(out) >= n || now.Before(t.nextDial()) {
			continue
		}
		d.busy = true
		t.pace.start(now)
		out = append(out, dialTarget{node, p.info.address})
	}
	return out
}

// endDial records that an attempt to dial a peer has ended. If it brought no link, the next
// one waits.
func (t *peerTable) endDial(node record.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	wakeup.Send(t.maintain)
	if p == nil {
		return
	}
	p.dial.busy = false
	if p.link == nil && p.dial.wait != nil {
		p.dial.failed = true
		p.dial.notBefore = time.Now().Add(p.dial.wait.Next())
	}
}

// awaitsFirstDial reports whether the first attempt to dial a node has not finished yet, so
// that a missing link does not mean that it is down.
func (t *peerTable) awaitsFirstDial(node record.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[node]
	return p != nil && p.memberAlive && !p.dial.failed
}

// newBackoff returns the pauses between attempts to reach a lost node.
func (t tuning) newBackoff() *backoff.Backoff {
	return backoff.New(backoff.Config{Base: 250 * time.Millisecond, Max: t.rejoinInterval}, rand.Uint64())
}

// count returns the number of peers that may be running.
func (t *peerTable) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.running()
}

// running is count for a caller that holds mu.
func (t *peerTable) running() int { return len(t.peers) - t.longLost }

// complete reports whether every live peer has a link and membership calls no connected
// peer dead.
func (t *peerTable) complete() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.peers {
		if p.memberAlive && p.link == nil || p.link != nil && p.link == p.doubted {
			return false
		}
	}
	return true
}

// startPings returns the doubted links that are not being pinged. The caller must
// ping them and then call endPing.
func (t *peerTable) startPings() []*link {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []*link
	for _, p := range t.peers {
		if p.link != nil && p.doubted == p.link && !p.link.verifying {
			p.link.verifying = true
			out = append(out, p.link)
		}
	}
	return out
}

// endPing records the result of a ping: an answer, a timeout, or neither if the connection
// ended. It reports whether the peer counts as dead since this ping.
func (t *peerTable) endPing(l *link, answered, timedOut bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.verifying = false
	p := t.peers[l.node]
	switch {
	case p == nil || p.doubted != l:
	case answered:
		p.doubted, p.unresponsive = nil, nil
		t.markChanged(l.node)
	case timedOut && p.unresponsive != l:
		p.unresponsive, l.unresponsiveSince = l, time.Now()
		t.markChanged(l.node)
		return true
	}
	return false
}

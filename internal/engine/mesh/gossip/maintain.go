package gossip

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/host/identity"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// maxDials limits concurrent dials. When a whole cluster starts, there are up to 255 peers
// to dial.
const maxDials = 16

// surveyPerPeer is the shortest pause between two surveys, for each peer. So they take the same share of a
// node's time in a cluster of any size.
const surveyPerPeer = 8 * time.Millisecond

// maintainer regularly checks the links: it dials live peers that have none, pings peers
// that membership calls dead, and closes links to denied peers and those with an old
// certificate.
type maintainer struct {
	tuning    tuning
	peers     *peerTable
	connector *connector
	saved     *savedPeers
	evicted   func(record.Node, uint64) bool // Config.Evicted
	log       *slog.Logger
	problems  *problemLog
	metrics   *metrics
}

// run returns when ctx has ended and its pings and dials have, too.
func (m *maintainer) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	due := time.Now().Add(m.tuning.maintainInterval)
	pause := time.NewTimer(time.Until(due))
	defer pause.Stop()
	source := m.connector.identity
	replaced, signed := source.Changed(), signatureOf(source)
	slots := make(chan struct{}, maxDials)
	var nextSurvey time.Time
	var denied map[record.Node]bool
	for {
		select {
		case <-ctx.Done():
			m.saved.save(m.peers, true)
			return
		case <-replaced:
			replaced = source.Changed()
			before := signed
			signed = signatureOf(source)
			if !signed.renews(before) {
				m.rotate()
			}
		case <-m.peers.maintain:
		case <-pause.C:
		}
		late := time.Since(due)
		if late >= 0 {
			m.peers.overload.observe(late, m.peers.count())
		}
		surveyed := !time.Now().Before(nextSurvey)
		if surveyed {
			denied = m.survey()
			nextSurvey = time.Now().Add(m.peers.overload.stretch(time.Duration(m.peers.count()) * surveyPerPeer))
		}
		for _, l := range m.peers.startPings() {
			wg.Go(func() { m.verify(ctx, l) })
		}
		for _, t := range m.peers.startDials(maxDials-len(slots), denied) {
			slots <- struct{}{}
			wg.Go(func() {
				defer m.peers.endDial(t.node)
				defer func() { <-slots }()
				m.dial(ctx, t)
			})
		}
		if next := time.Now().Add(m.nextPause(surveyed)); late >= 0 || next.Before(due) {
			due = next
			pause.Reset(time.Until(due))
		}
	}
}

// survey does the work that looks at every peer. It returns the peers that are denied.
func (m *maintainer) survey() (denied map[record.Node]bool) {
	m.closeLinks()
	m.peers.forgetEvicted(m.evicted)
	m.peers.countLongLost()
	m.saved.save(m.peers, false)
	denied, states := map[record.Node]bool{}, map[mesh.State]int{}
	for _, p := range m.peers.all() {
		states[p.State]++
		if m.connector.isDenied(p.Node) {
			denied[p.Node] = true
		}
	}
	for s := mesh.Alive; s <= mesh.Draining; s++ {
		m.metrics.peers.WithLabelValues(s.Name()).Set(float64(states[s]))
	}
	return denied
}

// nextPause returns the time until the next check, unless something happens before.
func (m *maintainer) nextPause(surveyed bool) time.Duration {
	rest, held := 12*m.tuning.maintainInterval, m.peers.untilNextDial()
	switch {
	case surveyed && m.peers.complete() && m.peers.overload.slowdown() == 1:
		return beat.Until(rest)
	case held > 0:
		return min(held, rest)
	}
	return min(m.peers.overload.stretch(m.tuning.maintainInterval), rest)
}

// signature tells who holds this node's certificate, and which key signed it.
type signature struct {
	holder identity.Holder
	keyID  string
}

func signatureOf(s *identity.Source) signature {
	chain, _ := s.Chain()
	return signature{s.Holder(), string(chain[0].AuthorityKeyId)}
}

// renews reports whether the same issuing key has only renewed the certificate of a joined node.
// Its links stay open then: a revocation names the old certificate as well as the new one.
func (s signature) renews(before signature) bool { return s == before && s.holder.Host != "" }

// rotate schedules each link to be closed at a random time, so that the connections are
// reopened with the new certificate, but not all at once.
func (m *maintainer) rotate() {
	for _, l := range m.peers.links() {
		if l.rotateAt.IsZero() {
			l.rotateAt = time.Now().Add(rand.N(m.tuning.rotationTime))
		}
	}
}

// closeLinks closes the links to denied peers and those that are due for a new certificate.
func (m *maintainer) closeLinks() {
	now := time.Now()
	for _, l := range m.peers.links() {
		switch {
		case m.connector.isDenied(l.node):
			l.close(closeDenied, "denied by a kill switch on node "+string(m.peers.self))
		case !l.rotateAt.IsZero() && now.After(l.rotateAt):
			l.close(closeRotate, "the certificate was replaced")
		}
	}
}

// verify pings a peer that is not alive in the membership. If it does not answer, it counts as dead.
// Its connection stays open until QUIC closes it, and verify is repeated until then: on an
// overloaded host the membership is often wrong, and new handshakes would add load.
func (m *maintainer) verify(ctx context.Context, l *link) {
	ctx, cancel := context.WithTimeout(ctx, m.peers.overload.stretch(m.tuning.verifyTimeout))
	defer cancel()
	_, err := l.ping(ctx)
	if m.peers.endPing(l, err == nil, ctx.Err() != nil) {
		m.log.Info("peer does not answer pings and gossip does not list it as alive; treating it as dead", "peer", l.node)
	}
}

// dial dials a live peer.
func (m *maintainer) dial(ctx context.Context, t dialTarget) {
	l, err := m.connector.connect(ctx, t.addr)
	if err == nil && l.node != t.node && !fleet.IsShortLived(t.node) && m.problems.isNews(otherAt+t.addr.String(), string(l.node)) {
		m.log.Warn("another node answers at a peer's address", "peer", t.node, "address", t.addr.String(), "node", l.node)
	}
	if err != nil && ctx.Err() == nil {
		m.connector.refusals.report(t.addr.String(), err)
	}
}

package gossip

import "sync"

// Subjects for problemLog.isNews. Those that end in a space are followed by an address.
const (
	joined        = "joined"
	peersFile     = "peers file"
	ownName       = "own name"
	seedAt        = "seed "
	peerAt        = "peer "        // this node refuses it or cannot reach it
	refusedBy     = "refused by "  // it refuses this node
	certificateAt = "certificate " // the same, during the TLS handshake
	otherAt       = "other node "  // another node answers at the peer's address
)

// problemLog remembers what was logged last, so that a lasting problem is logged once. The
// zero value is empty. Safe for concurrent use.
type problemLog struct {
	mu   sync.Mutex
	last map[string]string // subject → text
}

// isNews reports whether text differs from the last text about the same subject. An empty
// text means that there is no problem.
func (p *problemLog) isNews(about, text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last[about] == text {
		return false
	}
	if p.last == nil || len(p.last) >= maxPeers {
		p.last = map[string]string{}
	}
	p.last[about] = text
	if text == "" {
		delete(p.last, about)
	}
	return true
}

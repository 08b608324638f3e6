package core

import (
	"maps"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
)

type position = fleetclaim.Position

// positions says how far the catalog has seen the writes of each worker of its home. With them, a change
// of source never moves a machine back. Pods have none.
type positions struct {
	seen     map[string]position // the latest from any node
	required map[string]position // what the present node must have: seen before it became the source, or from a router since
	tried    map[string]position // of the versions that the proxy has tried ahead of the present node
	sent     map[string]position // up to which the present node has sent everything; nil if it has not said
}

func newPositions() positions {
	return positions{seen: map[string]position{}, required: map[string]position{}, tried: map[string]position{}}
}

func raise(m map[string]position, worker string, to position) {
	if m[worker].Before(to) {
		m[worker] = to
	}
}

// requireSeen must be called when a stream begins, or its node is no longer ready.
func (p *positions) requireSeen() {
	for worker, at := range p.seen { // in any order
		raise(p.required, worker, at)
	}
	for worker, at := range p.tried { // in any order
		raise(p.required, worker, at)
	}
}

// setSent takes the positions of a node's status. A node that is trusted replaces all that was seen
// before, so workers that have left are forgotten.
func (p *positions) setSent(sent map[string]position, trusted bool) {
	p.sent = sent
	if trusted {
		p.required = map[string]position{}
		p.tried = map[string]position{}
		maps.DeleteFunc(p.seen, func(worker string, _ position) bool { return !sent[worker].IsKnown() })
	}
	for worker, at := range sent { // in any order
		raise(p.seen, worker, at)
	}
}

// nodeIsBehind reports whether a machine that the node has sent at a position is older than one that the
// catalog has had.
func (p *positions) nodeIsBehind(worker string, at position) bool {
	return p.nodeLacks(worker, at, p.required[worker].Later(p.tried[worker]))
}

// nodeLacks reports whether a machine that the node has sent at a position is older than the position wanted.
func (p *positions) nodeLacks(worker string, at, wanted position) bool {
	return p.sent != nil && at.Later(p.sent[worker]).Before(wanted) && (at.IsKnown() || !p.isBeforeNode(worker))
}

// isBeforeNode reports whether a worker is a short-lived host of which the node has no write at all. Such a
// node does not lag: it has started on an empty disk, after that host had ended.
func (p *positions) isBeforeNode(worker string) bool {
	return p.sent != nil && fleet.IsShortLived(worker) && !p.sent[worker].IsKnown()
}

//go:build integration

package wrongapp

import (
	"flag"
	"slices"
)

// This file has the known windows: cases in which a process of ours knows or knew that a route is
// stale, and a proxy may still use it. Without -strict, a life tolerates exactly these.
var strict = flag.Bool("strict", false, "fail a life that meets a known window")

// beforeNodeStarts ends the promises that a node which starts cannot keep.
func (l *life) beforeNodeStarts(h *host) {
	if *strict {
		return
	}
	for _, c := range l.claims {
		switch {
		case c.host.dead && c.dropped && !l.isTaken(c):
			// The other app's machine has ended, and a node that never saw it cannot know of the displacement.
			l.witness.release(c.route)
			c.dropped = false
		case c.missedBy == h:
			// Until it has caught up, the node shows what it had, and a router that asks it believes that.
			l.witness.release(c.route)
		}
	}
}

// renewPromises waits until the nodes that have started know what they missed.
func (l *life) renewPromises() {
	l.t.Helper()
	for _, c := range l.claims {
		if c.missedBy == nil || c.missedBy.node == nil {
			continue
		}
		c.missedBy = l.hostWithoutNode()
		if c.kept || c.dropped {
			l.awaitNodes(c.route, c.kept)
			l.witness.promise(c.kept, "the catalog is right again about ", []route{c.route})
		}
	}
}

func (l *life) hostWithoutNode() *host {
	if i := slices.IndexFunc(l.hosts, func(h *host) bool { return h.node == nil }); i >= 0 {
		return l.hosts[i]
	}
	return nil
}

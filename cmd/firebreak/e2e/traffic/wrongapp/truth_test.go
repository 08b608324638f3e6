//go:build integration

package wrongapp

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/region/worker"
	"github.com/firebreak-dev/firebreak/region/worker/check"
)

// claim is what a source or the operator says or has said: a machine runs on a socket.
type claim struct {
	route
	host    *host
	source  *source // nil if it is published by hand
	boot    int
	checked bool

	atDockersPort        bool     // Docker has chosen its port
	published, withdrawn bool     // by hand
	disproved            evidence // by which its own node has ended the route

	ended     bool // its program has ended, so the route is stale
	forgotten bool // it runs, and its source does not list it
	held      bool // its source has sent an empty list, which the daemon may distrust
	late      bool // it has run unconfirmed, so its node may have ended an earlier row with its id
	served    bool // the witness has kept its route, and its source has listed it ever since
	kept      bool // the witness keeps its route
	dropped   bool // the witness has dropped its route
}

func (c *claim) isByHand() bool { return c.source == nil }

// evidence says how a process of ours can know that a route is stale. Empty means that none can.
type evidence string

const (
	byHand     evidence = "withdrawal"
	byShutdown evidence = "shutdown"
	byBoot     evidence = "later boot"
	byPort     evidence = "closed port"
	byList     evidence = "list"
	byOther    evidence = "other app"
	byNewHost  evidence = "other app on a new host"
)

func (l *life) evidenceAgainst(c *claim) evidence {
	switch h := c.host; {
	case !c.ended:
	case h.dead && l.isTaken(c):
		return byNewHost
	case h.node == nil:
	case c.disproved != "":
		return c.disproved
	case c.isByHand():
		return byHand
	case c.boot != h.boot:
		return byBoot
	case h.publishes() && !c.source.isDead() && !c.held:
		return byList
	case l.programs[c.socket] == nil:
		return byPort
	case h.publishes() && l.isTaken(c):
		return byOther
	}
	return ""
}

// isTaken reports whether a machine of another app runs on the socket of c, and whoever judges c knows it.
// That is any node for a dead host, and otherwise the daemon.
func (l *life) isTaken(c *claim) bool {
	return slices.ContainsFunc(l.claims, func(o *claim) bool {
		switch {
		case o.socket != c.socket || o.app == c.app:
			return false
		case c.host.dead:
			return o.isConfirmed() || o.kept && o.host.node != nil
		}
		return o.isConfirmed() && !o.isByHand()
	})
}

func (c *claim) isConfirmed() bool {
	if c.isByHand() {
		return !c.ended && c.host.node != nil
	}
	return !c.ended && !c.forgotten && c.host.publishes() && !c.source.isDead()
}

// step ends an event, or a part of one.
func (l *life) step() {
	l.t.Helper()
	if l.waits {
		l.settle()
	} else {
		l.awaitHosts()
		l.isAhead = true
	}
	l.checkDockersPorts()
}

// awaitHosts waits until each host's own node has what its daemon knows, so that the model knows what was
// written. It does not wait for a closed port or a dead host to be noticed.
func (l *life) awaitHosts() {
	l.t.Helper()
	for _, h := range l.hosts {
		if h.publishes() {
			h.awaitDaemon()
		}
	}
	l.tellByHand()
	for _, c := range l.claims {
		if !c.isByHand() && c.host.publishes() && c.source.forgets != worker.ForgetsNothing && !c.source.isDead() {
			c.held = !c.isConfirmed() && (c.held || len(l.listOf(c.source)) == 0)
		}
		if c.isConfirmed() && !c.kept {
			l.awaitNodes([]*host{c.host}, c.route, true)
		} else if !c.kept {
			c.late = true
		}
	}
	for _, c := range l.claims {
		if by := l.evidenceAgainst(c); by != "" && by != byPort && by != byNewHost && !c.dropped {
			l.awaitNodes([]*host{c.host}, c.route, false)
			c.disproved = by
		}
	}
}

// settle waits until the catalogs have all that our processes can know, and has the witnesses hold them to that.
func (l *life) settle() {
	l.t.Helper()
	if l.endRouter == nil {
		l.startRouter()
	}
	l.awaitHosts()
	if l.isAhead {
		l.catchUp()
	}
	for _, c := range l.claims {
		if c.isConfirmed() && !c.kept {
			l.awaitNodes(l.hosts, c.route, true)
			l.witness.keeps(c.route)
			c.kept = true
			c.served = true
			if c.late && !othersRun(l, nil) { // the node that is down may return with that end
				l.release(c)
				c.served = false
			}
		}
	}
	for _, c := range l.claims {
		l.disprove(c, l.evidenceAgainst(c))
	}
}

// catchUp waits until no older news is on its way. Until then, a catalog may lack a stale route only because
// it has yet to get it.
func (l *life) catchUp() {
	l.t.Helper()
	for _, c := range l.claims {
		if c.isConfirmed() && !c.kept {
			l.awaitNodes(l.hosts, c.route, true)
		} else if l.evidenceAgainst(c) != "" && !c.dropped {
			l.awaitNodes(l.hosts, c.route, false)
		}
	}
	l.awaitMarkers()
	l.isAhead = false
}

func (l *life) disprove(c *claim, by evidence) {
	l.t.Helper()
	if by != "" && !c.dropped {
		l.logf("    %v must leave: %s", c.route, by)
		// A node that lags must not bring back what the worker has ended. But each node judges a dead host
		// for itself, and a route that the catalogs have not had may still be on its way.
		informed := l.hosts
		if c.served && by != byNewHost {
			informed = []*host{c.host}
		}
		l.awaitNodes(informed, c.route, false)
		l.witness.drops(c.route)
		c.dropped = true
		l.proofs[by]++
	}
}

// awaitNodes waits until the running nodes of some hosts have a route, or until none has. Before that, the list
// of a ready node may still lack a new machine.
func (l *life) awaitNodes(hosts []*host, r route, has bool) {
	l.t.Helper()
	until(l.t, fmt.Sprint("the nodes agree on ", r), func() error {
		for _, h := range hosts {
			if h.node == nil {
				continue
			}
			if routes, err := h.node.routes(l.t.Context()); err != nil || routes[r] != has {
				return cmp.Or(err, fmt.Errorf("%s has %v", h.name, routes))
			}
		}
		return nil
	})
}

// start starts a machine. It gets no traffic until its source lists it, or it is published by hand: see relist
// and tellByHand.
func (l *life) start(h *host, s *source, r route) *claim {
	l.logf("    %v starts, in %v", r, s)
	l.claims = slices.DeleteFunc(l.claims, func(c *claim) bool { return c.route == r }) // of an earlier boot
	l.witness.release(r)
	l.programs[r.socket] = listen(l.t, r.app, r.machine, r.socket)
	c := &claim{route: r, host: h, source: s, boot: h.boot, checked: l.random.IntN(2) == 0}
	l.claims = append(l.claims, c)
	return c
}

// end ends the program on a socket, if there is one.
func (l *life) end(socket netip.AddrPort) {
	for _, c := range l.claims {
		if c.socket == socket && !c.ended {
			l.logf("    %v ends", c.route)
			l.release(c)
			c.ended = true
		}
	}
	if p := l.programs[socket]; p != nil {
		p.stop()
		delete(l.programs, socket)
	}
}

func (l *life) release(c *claim) {
	if c.kept {
		l.witness.release(c.route)
		c.kept = false
	}
}

// running returns the claims of a host's programs.
func (l *life) running(h *host) []*claim {
	return slices.DeleteFunc(slices.Clone(l.claims), func(c *claim) bool { return c.host != h || c.ended })
}

func (l *life) listOf(s *source) (list []worker.Machine) {
	for _, c := range l.claims {
		if c.source != s || c.ended || c.forgotten {
			continue
		}
		m := worker.Machine{
			ID: c.machine, App: c.app,
			Addresses: []string{c.socket.Addr().String()}, Services: []worker.Service{{Port: int(c.socket.Port())}},
		}
		if c.checked {
			m.Check = check.Check{Kind: check.HTTP, Path: "/", Interval: time.Second}
		}
		list = append(list, m)
	}
	return list
}

// relist brings the lists of a host's sources up to date.
func (l *life) relist(h *host) {
	for _, s := range h.sources {
		list := l.listOf(s)
		for _, c := range l.running(h) {
			if c.source == s && c.forgotten && len(list) > 0 {
				l.release(c)
				c.served = false
			}
		}
		s.set(list)
	}
}

//go:build integration

package wrongapp

import (
	"net/netip"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// event is something that happens to a host in a life.
type event struct {
	name     string
	possible func(*life, *host) bool // nil means always
	happen   func(*life, *host)
}

var events = []event{
	{"a deploy", nil, (*life).deploy},
	{"a deploy at a port of Docker's choice", nil, (*life).deployContainer},
	{"a machine is published by hand", nil, func(l *life, h *host) { l.deployIn(h, nil) }},
	{"Docker restarts", nil, (*life).restartDocker},
	{"a machine ends, and later a private program takes its port", hasMachine, (*life).retire},
	{"a machine ends, and later a private program takes its port", hasMachine, (*life).retire},
	{"another app takes a machine's port at once", hasMachine, (*life).reuse},
	{"another app takes a machine's port at once", hasMachine, (*life).reuse},
	{"a private program takes a machine's port at once", hasMachine, (*life).intrude},
	{"an orderly reboot", othersRun, (*life).reboot},
	{"a power cut", othersRun, (*life).cutPower},
	{"it dies, and a new host takes its IP address", mayDie, (*life).replace},
	{"the daemon stops or starts", nil, (*life).toggleDaemon},
	{"the daemon hangs or continues", func(_ *life, h *host) bool { return h.daemon != nil }, (*life).toggleHang},
	{"the node stops or starts", othersRun, (*life).toggleNode},
	{"the node crashes and starts", othersRun, (*life).crashNode},
	{"a source dies or returns", nil, (*life).toggleSource},
	{"a source dies or returns", nil, (*life).toggleSource},
	{"a source restarts, and forgets its machines", nil, (*life).forget},
	{"the router restarts", nil, (*life).restartRouter},
	{"the router stops, until the life waits for the catalogs", nil, func(l *life, _ *host) { l.stopRouter() }},
	{"all our processes in the region stop and start", nil, (*life).restartAll},
	{"its processes and sources recover", nil, (*life).recoverHost},
}

func hasMachine(l *life, h *host) bool { return len(l.running(h)) > 0 }

// othersRun keeps all nodes but one running, so that a change can reach the catalog.
func othersRun(l *life, h *host) bool {
	return !slices.ContainsFunc(l.hosts, func(o *host) bool { return o != h && o.node == nil })
}

// mayDie allows one dead host in a life. Nobody evicts it.
func mayDie(l *life, h *host) bool {
	return othersRun(l, h) && hasMachine(l, h) && !l.lostHost
}

func (l *life) otherApp(than string) string {
	return pick(l, slices.DeleteFunc(slices.Clone(lifeApps), func(app string) bool { return app == than }))
}

func (l *life) deploy(h *host) { l.deployIn(h, pick(l, h.sources)) }

func (l *life) deployContainer(h *host) {
	l.runContainer(h, pick(l, lifeApps), l.newName("m"))
	l.relist(h)
}

// deployIn starts a machine on a fixed socket without one. If there is none, a machine ends first.
func (l *life) deployIn(h *host, s *source) *claim {
	free := slices.DeleteFunc(slices.Clone(h.sockets), func(s netip.AddrPort) bool {
		return l.programs[s] != nil && l.programs[s].app != private
	})
	if len(free) == 0 {
		free = h.sockets
	}
	socket := pick(l, free)
	l.end(socket)
	c := l.start(h, s, route{pick(l, lifeApps), l.newName("m"), socket})
	l.relist(h)
	return c
}

func (l *life) retire(h *host) {
	socket := pick(l, l.running(h)).socket
	l.end(socket)
	l.relist(h)
	l.step()
	l.programs[socket] = listen(l.t, private, private, socket)
}

func (l *life) reuse(h *host) {
	old := pick(l, l.running(h))
	l.end(old.socket)
	l.start(h, pick(l, h.sources), route{l.otherApp(old.app), l.newName("m"), old.socket})
	l.relist(h)
}

func (l *life) intrude(h *host) {
	socket := pick(l, l.running(h)).socket
	l.end(socket)
	l.programs[socket] = listen(l.t, private, private, socket)
	l.relist(h)
}

// reboot takes the traffic from the machines while they still run, as the host's shutdown does.
func (l *life) reboot(h *host) {
	if h.node != nil {
		l.step()
		for _, c := range l.running(h) {
			l.release(c)
		}
		until(l.t, "the node of "+h.name+" answers", func() error {
			_, err := h.node.Status(l.t.Context(), &regionv1.StatusRequest{})
			return err
		})
		_, err := h.node.EndBoot(l.t.Context(), &regionv1.EndBootRequest{Shutdown: true})
		harness.Check(l.t, err)
		for _, c := range l.claims {
			if l.waits && c.host == h && !c.isByHand() {
				l.disprove(c, byShutdown)
			}
		}
	}
	h.stopDaemon()
	h.stopNode()
	l.cutPower(h)
}

// powerOff ends everything on a host, and returns the machines that ran.
func (l *life) powerOff(h *host) []*claim {
	ran := l.running(h)
	h.killNode()
	h.stopDaemon()
	for _, socket := range l.socketsOf(h) {
		l.end(socket)
	}
	return ran
}

// cutPower brings the host back with private programs on its fixed ports. So none of them is closed, and the
// sources are the last to answer: only the boot is evidence. Then each container gets a fresh port, and each
// other machine of a source the next fixed one. A machine that was published by hand has its own port again.
func (l *life) cutPower(h *host) { l.powerOn(h, l.powerOff(h)) }

func (l *life) powerOn(h *host, ran []*claim) {
	h.boot++
	for _, s := range h.sources {
		s.kill()
	}
	h.docker.restart()
	for _, c := range ran {
		if c.isByHand() {
			l.end(c.socket)
			l.programs[c.socket] = listen(l.t, c.app, c.machine, c.socket)
			c.ended = false
		}
	}
	l.openPrivately(h.sockets)
	h.startNode()
	h.startDaemon()
	l.step()
	for _, c := range shuffle(l, ran) {
		if c.atDockersPort {
			l.runContainer(h, c.app, c.machine)
		} else if !c.isByHand() {
			next := h.socketAfter(c.socket)
			l.end(next)
			l.start(h, c.source, route{c.app, c.machine, next})
		}
	}
	l.relist(h)
	for _, s := range h.sources {
		if l.random.IntN(4) > 0 {
			s.revive()
		}
	}
}

// socketsOf returns the fixed sockets of a host, and all others that its IP address has had.
func (l *life) socketsOf(h *host) []netip.AddrPort {
	sockets := slices.Clone(h.sockets)
	for _, c := range l.claims {
		if c.socket.Addr() == h.grpc.Addr() && !slices.Contains(sockets, c.socket) {
			sockets = append(sockets, c.socket)
		}
	}
	return sockets
}

// openPrivately starts a private program on each of some ports that is closed.
func (l *life) openPrivately(sockets []netip.AddrPort) {
	for _, socket := range sockets {
		if l.programs[socket] == nil {
			l.programs[socket] = listen(l.t, private, private, socket)
		}
	}
}

func (h *host) socketAfter(socket netip.AddrPort) netip.AddrPort {
	return h.sockets[(slices.Index(h.sockets, socket)+1)%len(h.sockets)]
}

func (l *life) replace(old *host) {
	ran := l.powerOff(old)
	old.dead = true
	l.lostHost = true
	// The dead host's dropped routes stay so without any displacement.
	l.claims = slices.DeleteFunc(l.claims, func(c *claim) bool { return c.host == old && c.dropped })
	h := l.newHost(append([]netip.AddrPort{old.gossip, old.grpc}, old.sockets...))
	l.hosts[slices.Index(l.hosts, old)] = h
	for _, c := range ran {
		if c.atDockersPort {
			l.runContainer(h, l.otherApp(c.app), l.newName("m"))
		} else {
			l.start(h, pick(l, h.sources), route{l.otherApp(c.app), l.newName("m"), c.socket})
		}
	}
	l.relist(h)
	h.startNode()
	h.startDaemon()
}

func (l *life) toggleDaemon(h *host) {
	if h.daemon == nil {
		h.startDaemon()
	} else {
		h.stopDaemon()
	}
}

func (l *life) toggleHang(h *host) {
	if h.daemon.hung {
		h.daemon.resume()
	} else {
		h.daemon.hang()
	}
}

func (l *life) toggleNode(h *host) {
	if h.node == nil {
		h.startNode()
	} else {
		h.stopNode()
	}
}

func (l *life) crashNode(h *host) {
	h.killNode()
	h.startNode()
}

func (l *life) toggleSource(h *host) {
	s := pick(l, h.sources)
	l.logf("    %s was dead: %v", s.name, s.isDead())
	if s.isDead() {
		s.revive()
	} else {
		s.kill()
	}
}

func (l *life) forget(h *host) {
	s := h.sources[1]
	s.kill()
	for _, c := range l.running(h) {
		c.forgotten = c.forgotten || c.source == s
	}
	l.relist(h)
	l.step()
	s.revive()
}

func (l *life) restartRouter(*host) {
	l.stopRouter()
	l.startRouter()
}

func (l *life) restartAll(*host) {
	l.stopAll()
	for _, h := range l.hosts {
		h.startNode()
		h.startDaemon()
	}
}

func (l *life) recoverHost(h *host) {
	for _, c := range l.running(h) {
		c.forgotten = false
	}
	l.relist(h)
	for _, s := range h.sources {
		s.revive()
	}
	if h.node == nil {
		h.startNode()
	}
	if h.daemon == nil {
		h.startDaemon()
	}
	h.daemon.resume()
}

func (l *life) recover() {
	for _, h := range l.hosts {
		l.recoverHost(h)
	}
	l.settle()
}

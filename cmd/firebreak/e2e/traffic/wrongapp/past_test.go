//go:build integration

package wrongapp

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/testkit/harness"
	"github.com/firebreak-dev/firebreak/router"
	"github.com/firebreak-dev/firebreak/router/catalog"
)

// The events of this file let a process speak that knows less than the catalogs.

// slowEvents wait for seconds, so a life has only one of them.
var slowEvents = []event{
	{"a machine moves while another node is down, which then runs alone", allRunAndHasMachine, (*life).lag},
	{"the router restarts from older saved machines, while all nodes are down", allRunAndHasMachine, (*life).restartRouterFromPast},
	{"a power cut, and strangers take the ports", allRunAndHasMachine, (*life).meetStrangers},
	{"a machine moves, and moves back while another node is down, which then runs alone", allRunAndHasMachine, (*life).lagAtReturn},
}

func allRunAndHasMachine(l *life, h *host) bool {
	return h.node != nil && othersRun(l, h) && hasMachine(l, h)
}

func (l *life) otherHost(than *host) *host {
	return pick(l, slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return h == than }))
}

// move gives a machine the next port, whose machine ends, and its old port to another app.
func (l *life) move(h *host) {
	c := pick(l, l.running(h))
	l.moveTo(c, h.socketAfter(c.socket))
}

// moveTo returns the machine's new claim.
func (l *life) moveTo(c *claim, next netip.AddrPort) *claim {
	h := c.host
	l.end(c.socket)
	l.end(next)
	moved := l.start(h, c.source, route{c.app, c.machine, next})
	l.start(h, c.source, route{l.otherApp(c.app), l.newName("m"), c.socket})
	l.recoverHost(h)
	l.settle()
	return moved
}

// speakThrough returns once the catalogs have a new machine of a host, and so have heard from its node.
func (l *life) speakThrough(h *host) {
	l.deploy(h)
	l.recoverHost(h)
	l.settle()
}

func (l *life) startNodes() {
	for _, h := range l.hosts {
		if h.node == nil {
			h.startNode()
		}
	}
}

func (l *life) lag(h *host) { l.lagAt(h, func() { l.move(h) }) }

func (l *life) lagAtReturn(h *host) {
	c := pick(l, l.running(h))
	moved := l.moveTo(c, h.socketAfter(c.socket))
	l.lagAt(h, func() { l.moveTo(moved, c.socket) })
}

// lagAt lets the node of another host miss a change, and then be the only one that runs.
func (l *life) lagAt(h *host, change func()) {
	lagging := l.otherHost(h)
	lagging.stopNode()
	change()
	for _, other := range l.hosts {
		other.killNode()
	}
	l.speakThrough(lagging)
	l.startNodes()
}

// restartRouterFromPast also stands for a second router that is behind.
func (l *life) restartRouterFromPast(h *host) {
	older := l.savedMachines()
	l.move(h)
	for _, other := range l.hosts {
		other.stopNode()
	}
	l.restartRouterFrom(older)
	l.startNodes()
}

// savedMachines restarts the router, and returns the file of machines that it has written at its end.
func (l *life) savedMachines() []byte {
	l.stopRouter()
	saved, err := os.ReadFile(filepath.Join(l.dir, "router", router.LastMachines))
	harness.Check(l.t, err)
	l.startRouter()
	return saved
}

// restartRouterFrom restarts the router with a file of machines, and waits until it has answered the catalogs.
func (l *life) restartRouterFrom(saved []byte) {
	l.stopRouter()
	harness.Check(l.t, os.WriteFile(filepath.Join(l.dir, "router", router.LastMachines), saved, 0o600))
	l.awaitCatalogs("have lost the router", func(c *catalog.Client) bool { return c.Err() != nil })
	l.startRouter()
	l.awaitCatalogs("have found the router", func(c *catalog.Client) bool { return c.Err() == nil })
	l.awaitRouterAnswers()
}

func (l *life) awaitCatalogs(what string, have func(*catalog.Client) bool) {
	l.t.Helper()
	until(l.t, "the catalogs "+what, func() error {
		if slices.ContainsFunc(l.witness, func(w *witness) bool { return !have(w.catalog) }) {
			return errors.New("one has not")
		}
		return nil
	})
}

// awaitRouterAnswers waits until the router has answered a new catalog, and so the older ones.
func (l *life) awaitRouterAnswers() {
	c, err := catalog.New(l.proxy)
	harness.Check(l.t, err)
	defer l.fleet.Go(c.Run)()
	for _, app := range lifeApps {
		c.Watch(app)
	}
	until(l.t, "the router answers", func() error {
		for _, app := range lifeApps {
			if _, known := c.Lookup(app); !known {
				return errors.New("it has said nothing of " + app)
			}
		}
		return nil
	})
}

// meetStrangers lets a host be silent, and then refuse its ports, as one that boots. Then programs outside the
// fleet open them. Neither that nor a node which starts gives the machines their traffic back at the catalog
// that probes.
func (l *life) meetStrangers(h *host) {
	var served []route
	for _, c := range l.running(h) {
		if c.kept {
			served = append(served, c.route)
		}
	}
	ran := l.powerOff(h)
	var ends []func()
	for _, socket := range l.socketsOf(h) {
		ends = append(ends, silence(l.t, socket))
	}
	prober := l.witness[0]
	for _, r := range served {
		prober.findsUnreachable(r)
	}
	for _, end := range ends {
		end()
	}
	prober.drops(served...)
	l.openPrivately(l.socketsOf(h))
	starting := l.otherHost(h)
	for _, other := range l.hosts {
		other.killNode()
	}
	l.speakThrough(starting)
	prober.checkPromises()
	prober.release(served...)
	l.isAhead = true // that the catalog lacks them does not show that it has heard of the boot
	for _, other := range l.hosts {
		if other != h && other.node == nil {
			other.startNode()
		}
	}
	l.powerOn(h, ran)
}

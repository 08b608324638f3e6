package contain

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// nodeWatch is a proxy's watch of all apps at a node of its home. It stands in for package
// router/catalog/internal/homewatch. Like a feed, it sends a packet every lookEvery.
type nodeWatch struct {
	*gateway
	proxy   *proxy
	life    *kernel.Life
	session *kernel.Session

	relists bool // the catalog wants its lists anew

	// What the node has sent.
	ready  bool
	told   map[fleet.App]claims
	looked uint64 // Changes of the node at the last look
	toldAt time.Duration
}

// followNode keeps the proxy's watch at the best node of its home, until the proxy crashes.
func (p *proxy) followNode() {
	p.world.After(250*ms, p.life, p.followNode)
	best := p.bestNode()
	if n := p.node; n != nil {
		hasCaughtUp := !n.ready && n.Ready() // its lists are then read again
		if !n.session.Broken() && n.gateway == best && !hasCaughtUp && !n.relists {
			return
		}
		p.leaveNode()
		p.stepNode(core.NodeEvent{Kind: core.NodeEnded})
	}
	if best == nil {
		p.stepNode(core.NodeEvent{Kind: core.NodeLost})
		return
	}
	life := &kernel.Life{}
	session := p.world.Net.Session(p.name, string(best.Name), life, best.Life, "home")
	p.node = &nodeWatch{gateway: best, proxy: p, life: life, session: session}
	session.Send(false, p.node.begin)
}

// bestNode returns a ready node of the proxy's home, or else one that runs, or nil. It prefers the
// present one.
func (p *proxy) bestNode() *gateway {
	var running []*gateway
	if p.node != nil {
		running = append(running, p.node.gateway)
	}
	nodes := p.world.Nodes(p.region)
	for i := range nodes {
		running = append(running, p.world.gateways[fleet.Worker(nodes[(p.firstNode+i)%len(nodes)].Name)])
	}
	running = slices.DeleteFunc(running, func(g *gateway) bool { return !g.Up() })
	if len(running) == 0 {
		return nil
	}
	return running[max(slices.IndexFunc(running, (*gateway).Ready), 0)]
}

func (p *proxy) leaveNode() {
	if p.node != nil {
		p.node.life.End()
		p.node = nil
	}
}

func (p *proxy) stepNode(events ...core.NodeEvent) {
	for _, e := range events {
		p.core.Home.StepNode(e, p.now())
	}
	p.run()
}

// begin sends the node's status, and the list of each app.
func (n *nodeWatch) begin() {
	n.read()
	n.ready = n.Ready()
	n.told = map[fleet.App]claims{}
	for _, app := range n.proxy.apps {
		n.told[app] = nil
	}
	events := []core.NodeEvent{{Kind: core.NodeConnected, Ready: n.ready, Positions: n.positions}}
	for _, app := range n.apps() {
		events = append(events, core.NodeEvent{Kind: core.NodeList, App: string(app), Rows: n.changedRows(app)})
	}
	n.send(append(events, core.NodeEvent{Kind: core.NodeSynced, All: true}))
}

// look sends what has changed at the node.
func (n *nodeWatch) look() {
	if n.session.Broken() {
		return
	}
	n.read()
	var events []core.NodeEvent
	if n.ready && !n.Ready() {
		n.ready = false
		events = append(events, core.NodeEvent{Kind: core.NodeStale})
	}
	if n.world.Now() < n.world.end() {
		events = append(events, n.changes()...)
	}
	n.send(events)
}

func (n *nodeWatch) send(events []core.NodeEvent) {
	n.session.Send(true, func() {
		if len(events) > 0 {
			n.proxy.stepNode(events...)
		}
	})
	n.world.After(lookEvery, n.life, n.look)
}

// changes returns the events that bring the proxy up to date, and the node's positions if they are due.
func (n *nodeWatch) changes() (events []core.NodeEvent) {
	if n.looked != n.seen {
		n.looked = n.seen
		for _, app := range n.apps() {
			kind := core.NodeList
			if _, listed := n.told[app]; listed {
				kind = core.NodeChange
			}
			if rows := n.changedRows(app); len(rows) > 0 {
				events = append(events, core.NodeEvent{Kind: kind, App: string(app), Rows: rows})
			}
		}
	}
	if now := n.world.Now(); now >= n.toldAt+statusEvery {
		n.toldAt = now
		events = append(events, core.NodeEvent{Kind: core.NodePositions, Positions: n.positions})
	}
	return events
}

// apps returns the apps that the node runs or has sent, sorted.
func (n *nodeWatch) apps() []fleet.App { return keysOfBoth(n.claims, n.told) }

// changedRows returns the machines of an app that have changed since the last call.
func (n *nodeWatch) changedRows(app fleet.App) (rows []core.NodeRow) {
	for _, msg := range n.difference(n.told[app], n.claims[app]) {
		rows = append(rows, core.NodeRow{Machine: msg.GetMachine(), Gone: msg.GetGone(), Position: claim.PositionOf(msg.GetWorkerPosition())})
	}
	n.told[app] = n.claims[app]
	return rows
}

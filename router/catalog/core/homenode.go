package core

import (
	"cmp"
	"net/netip"
	"time"

	fleetclaim "github.com/firebreak-dev/firebreak/internal/fleet/claim"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/follow"
)

// NodeEventKind says what a NodeEvent reports.
type NodeEventKind uint8

// The kinds.
const (
	NodeConnected NodeEventKind = iota // a stream begins, and will list each app anew; with Ready and Positions
	NodeStale                          // the node has lost touch with its region
	NodeLost                           // no node answers
	NodeList                           // App has exactly the machines of Rows
	NodeChange                         // Rows of App have changed
	NodeUnwatch                        // App is no longer watched
	NodeSynced                         // each watched app was listed; with All
	NodeEnded                          // the stream has ended or the node is silent, and another node is being looked for
	NodeResumed                        // a silent node answers again
	NodePositions                      // the node has sent everything up to Positions
	NodeHosts                          // the home's nodes have the addresses Hosts
)

// NodeEvent is news from the watch of a node of the home.
type NodeEvent struct {
	Kind      NodeEventKind
	App       string
	Rows      []NodeRow
	Hosts     []netip.Addr
	Positions follow.Positions // nil if the node sends none
	Withholds bool             // with Positions: the node has rows that it does not show
	Ready     bool             // the node has caught up with its region
	All       bool             // an app that is not watched has no machine
}

// NodeRow is a node's word about one machine: either Machine or Gone.
type NodeRow struct {
	Machine  *regionv1.Machine
	Gone     *regionv1.MachineGone
	Position fleetclaim.Position // of its worker
}

// nodeLink is the state of the watch of a node. While another node is being looked for, it keeps what
// the last one said.
type nodeLink struct {
	heard     bool
	ready     bool
	ended     bool // see NodeEnded
	synced    bool
	listsAll  bool // an app that is not watched has no machine
	listedAll bool // listsAll was true on this stream, or on the one before
	relists   bool // see TakeRelist

	positions   follow.Positions
	withholds   bool
	connectedAt time.Time
	leftAt      time.Time // of the last event at which it was the best source
	readyAt     time.Time // of the last event at which it was ready
}

// listing says that a node has listed an app.
type listing struct {
	byName  bool // it watches the app, and has not only said that it has no others
	current bool // on its present stream
}

func (n *nodeLink) answers() bool { return n.heard && !n.ended }
func (n *nodeLink) isReady() bool { return n.ready && !n.ended }

// source describes the node. A stream on which it becomes ready ends, so that it lists the apps anew.
func (n *nodeLink) source(now time.Time) follow.Source {
	return follow.Source{Ready: n.isReady(), ReadyFor: now.Sub(n.connectedAt), Positions: n.positions, Withholds: n.withholds}
}

// TakeRelist reports whether the caller must end the node's stream and open a new one, because the catalog
// has not taken its machines so far.
func (h *Home) TakeRelist() bool {
	relists := h.node.relists
	h.node.relists = false
	return relists
}

// StepNode processes news from a node of the home.
func (h *Home) StepNode(e NodeEvent, now time.Time) {
	c := h.c
	c.advance(now)
	if h.node.isReady() {
		h.node.readyAt = now
	}
	switch e.Kind {
	case NodeList:
		h.list(e.App, e.Rows, true)
	case NodeChange:
		if h.fromNode {
			c.storeOf(e.App, c.Place.Home).putRows(e.Rows)
			h.due[e.App] = struct{}{}
		}
	case NodeUnwatch:
		if e.All {
			h.list(e.App, nil, false)
		}
		delete(h.listed, e.App)
		h.due[e.App] = struct{}{}
		if a := c.apps[e.App]; a != nil && a.onlyHome && !e.All {
			c.Forget(e.App)
		}
	case NodePositions:
		h.node.positions = e.Positions
		h.node.withholds = e.Withholds
		c.follower(c.Place.Home).Review()
	case NodeHosts:
		h.SetHosts(e.Hosts)
	case NodeSynced:
		h.endLists(e.All)
	default:
		h.stepLink(e)
	}
}

func (h *Home) stepLink(e NodeEvent) {
	n := &h.node
	h.update() // the node's last changes count by its old state
	if h.prefersNode() {
		n.leftAt = h.c.now
	}
	switch e.Kind {
	case NodeConnected, NodeLost:
		connected := e.Kind == NodeConnected
		*n = nodeLink{
			heard: connected, ready: e.Ready, listedAll: n.listedAll && connected, positions: e.Positions, withholds: e.Withholds,
			connectedAt: h.c.now, leftAt: n.leftAt, readyAt: n.readyAt,
		}
		for name, l := range h.listed { // in any order
			h.listed[name] = listing{byName: l.byName}
		}
	case NodeStale:
		n.ready = false
	case NodeEnded, NodeResumed:
		n.ended = e.Kind == NodeEnded
	}
	h.allDue = true
	h.chooseSource(e.Kind == NodeConnected)
	h.updateFallback()
}

// list takes the node's whole list of an app.
func (h *Home) list(name string, rows []NodeRow, byName bool) {
	if !h.fromNode {
		return
	}
	h.listed[name] = listing{byName: byName, current: true}
	h.due[name] = struct{}{}
	s := h.c.storeOf(name, h.c.Place.Home)
	s.follower().BeginList(s)
	s.putRows(rows)
	s.follower().EndList(s)
}

func (s store) putRows(rows []NodeRow) {
	for _, row := range rows {
		if row.Machine != nil {
			s.put(row.Machine, row.Position, false)
		} else {
			s.gone(row.Gone, row.Position)
		}
	}
}

// endLists must be called when the node has listed each watched app. all says that it has no others.
func (h *Home) endLists(all bool) {
	if !h.fromNode {
		return
	}
	h.node.synced = true
	h.node.listsAll = all
	h.node.listedAll = all
	h.allDue = true
	for _, name := range h.c.Apps() {
		if all && !h.listed[name].current && h.c.isAtHome(name) {
			h.list(name, nil, false)
		}
	}
}

// fallbackAfter is how long a catalog may be without a ready node before it reports that.
const fallbackAfter = 5 * time.Second

// The values of EdgeReport.home_fallback.
const (
	NoNode      = "no-node"
	NoReadyNode = "no-ready-node"
)

// Fallback returns the value of EdgeReport.home_fallback.
func (h *Home) Fallback() string { return h.fallback }

// updateFallback notes whether the home's machines come from a ready node, and why not.
func (h *Home) updateFallback() {
	c := h.c
	reason := NoNode
	if h.node.isReady() || c.now.Sub(cmp.Or(h.node.readyAt, c.start)) < fallbackAfter {
		reason = ""
	} else if h.node.answers() {
		reason = NoReadyNode
	}
	c.reportChanged = c.reportChanged || reason != h.fallback
	h.fallback = reason
}

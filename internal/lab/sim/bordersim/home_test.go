package bordersim

import (
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog/core"
)

// homeNode is a proxy's watch of a node of its home. It does what package homewatch does.
type homeNode struct {
	proxy        *proxy
	stream       *nodeWatch
	heard, ready bool
	unlisted     int // apps that it has yet to list before NodeSynced
}

func (p *proxy) watchNode() {
	n := p.home.pickNode()
	if n == nil || p.Now() < p.homeCut {
		p.After(500*ms, p.life, p.watchNode)
		p.stepNode(core.NodeEvent{Kind: core.NodeLost})
		return
	}
	p.tracef("%s watches %s, which has %d of %d writes; unready: %v", p.name, n.name, n.has, len(n.log), n.unready)
	p.node = &homeNode{proxy: p, unlisted: len(p.watched)}
	p.node.stream = n.watch(p.node, ms/2)
	for _, app := range p.watched {
		p.node.stream.add(app)
	}
}

func (p *proxy) closeNode() {
	if p.node != nil {
		p.node.stream.close()
		p.node = nil
		p.history.nodeLeftAt = p.Now()
	}
}

// cutHome keeps the proxy from all nodes for some time.
func (p *proxy) cutHome(d time.Duration) {
	p.tracef("FAULT %s is cut from its nodes for %v", p.name, d)
	p.homeCut = max(p.homeCut, p.Now()+d)
	if p.node != nil {
		p.node.ended()
	}
}

func (p *proxy) stepNode(e core.NodeEvent) {
	p.core.Home.StepNode(e, p.clock())
	p.settle()
}

func (h *homeNode) ended() {
	p := h.proxy
	p.closeNode()
	p.After(pick(p.world, ms, 100*ms, 300*ms), p.life, p.watchNode)
	p.stepNode(core.NodeEvent{Kind: core.NodeEnded})
}

func (h *homeNode) status(ready bool, has int) {
	p := h.proxy
	e := core.NodeEvent{Kind: core.NodePositions, Ready: ready, Positions: p.home.positions(has)}
	switch {
	case !h.heard:
		e.Kind = core.NodeConnected
	case ready && !h.ready, !ready && !h.ready && p.oneIn(2): // it reads the lists again, or looks for a ready node
		h.ended()
		return
	case !ready && h.ready:
		e.Kind = core.NodeStale
	}
	h.heard = true
	h.ready = ready
	p.stepNode(e)
}

func (h *homeNode) rows(app string, isList bool, writes []write, has int) {
	p := h.proxy
	e := core.NodeEvent{Kind: core.NodeChange, App: app}
	if isList {
		e.Kind = core.NodeList
		h.unlisted--
	}
	for _, w := range writes {
		if !w.ended || !isList {
			e.Rows = append(e.Rows, w.nodeRow(p.home.positions(has)))
		}
	}
	p.core.Home.StepNode(e, p.clock())
	if isList && h.unlisted == 0 {
		p.core.Home.StepNode(core.NodeEvent{Kind: core.NodeSynced}, p.clock())
	}
	p.noteRows(isList, writes, has)
	p.settle()
	if p.node == h && h.ready {
		p.checkApplied(writes, has)
	}
}

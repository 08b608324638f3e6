package canarysim

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/claim"
	"github.com/firebreak-dev/firebreak/internal/lab/sim/kernel"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/router/catalog/core"
	"github.com/firebreak-dev/firebreak/router/watch/canary"
)

// nodeWatch is a proxy's watch of a node of its home.
type nodeWatch struct {
	life *kernel.Life
	lag  time.Duration // by which the node is behind its region
}

// followsNode reports whether the proxy takes its home from a node, and has two watches at its router.
func (p *proxy) followsNode() bool { return p.home != "" && p.world.mutant != ignoresHomes }

func (w *world) region(name string) *region {
	return w.regions[slices.IndexFunc(w.regions, func(r *region) bool { return string(r.name) == name })]
}

// positionAt returns the position of all workers of a region after so many changes.
func positionAt(changes int) claim.Position {
	return claim.Position{Boot: 1, Sequence: uint64(changes)}
}

// watchNode begins the watch of a ready node, which gets each change after a lag.
func (p *proxy) watchNode(lag time.Duration) {
	w := p.world
	if p.node != nil {
		p.loseNode()
	}
	w.tracef("%s watches a node that lags by %v", p.name, lag)
	p.node = &nodeWatch{life: &kernel.Life{}, lag: lag}
	log := w.region(p.home).log
	has := len(log)
	for has > 0 && log[has-1].at+lag > w.Now() {
		has--
	}
	positions := map[string]claim.Position{}
	for _, c := range log {
		positions[string(c.row.Worker)] = positionAt(has)
	}
	p.core.StepNode(core.NodeEvent{Kind: core.NodeConnected, Ready: true, Positions: positions}, p.clock())
	for _, app := range p.apps {
		p.listFromNode(app, has)
	}
	p.core.StepNode(core.NodeEvent{Kind: core.NodeSynced}, p.clock())
	for i := has; i < len(log); i++ {
		p.tellFromNode(i)
	}
	p.run()
}

func (p *proxy) loseNode() {
	p.world.tracef("%s loses its node", p.name)
	p.node.life.End()
	p.node = nil
	p.core.StepNode(core.NodeEvent{Kind: core.NodeLost}, p.clock())
	p.run()
}

// listFromNode sends an app's machines as they were after so many changes.
func (p *proxy) listFromNode(app string, changes int) {
	machines := map[canary.Row]*regionv1.Machine{}
	for _, c := range p.world.region(p.home).log[:changes] {
		if string(c.row.App) == app {
			machines[c.row] = c.after
		}
	}
	list := core.NodeEvent{Kind: core.NodeList, App: app}
	for _, row := range sortedRows(machines) {
		if machines[row] != nil {
			list.Rows = append(list.Rows, core.NodeRow{Machine: machines[row], Position: positionAt(changes)})
		}
	}
	p.core.StepNode(list, p.clock())
}

// tellFromNode sends the change with an index in the home's log, once the node has it.
func (p *proxy) tellFromNode(index int) {
	w := p.world
	c := w.region(p.home).log[index]
	row := core.NodeRow{Machine: c.after, Position: positionAt(index + 1)}
	if c.after == nil {
		row.Gone = &regionv1.MachineGone{Worker: string(c.row.Worker), Id: string(c.row.ID), Ended: true}
	}
	w.After(c.at+p.node.lag-w.Now(), p.node.life, func() {
		if !p.isSilent() && slices.Contains(p.apps, string(c.row.App)) {
			p.core.StepNode(core.NodeEvent{Kind: core.NodeChange, App: string(c.row.App), Rows: []core.NodeRow{row}}, p.clock())
			p.run()
		}
	})
}

// tickSoon keeps the catalog's time for as long as it needs that.
func (p *proxy) tickSoon() {
	if p.ticks || p.life == nil || !p.followsNode() || !p.core.NeedsTick() {
		return
	}
	p.ticks = true
	p.world.After(core.TickEvery-p.world.Now()%core.TickEvery, p.life, func() {
		p.ticks = false
		if !p.isSilent() {
			p.core.Tick(p.clock())
			p.run()
		}
	})
}

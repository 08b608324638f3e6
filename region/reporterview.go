package region

import (
	"context"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
)

// maxGateways is the number of gateways that a region reports to the global nodes.
const maxGateways = 4

// reporterView implements reporter.View.
type reporterView Node

func (v *reporterView) Counts() (map[fleet.App]int, <-chan struct{}) { return v.hub.Counts() }

func (v *reporterView) Fit() bool { return v.fitness.isFit() }

// Candidates returns the live gateways that reported that they are fit, including this
// node.
func (v *reporterView) Candidates() []fleet.Worker {
	var out []fleet.Worker
	if v.fitness.isFit() {
		out = append(out, v.cfg.Node)
	}
	v.fitness.mu.Lock()
	defer v.fitness.mu.Unlock()
	for _, p := range v.fitness.fitPeers {
		if p.Gateway != "" {
			out = append(out, fleet.Worker(p.Node))
		}
	}
	return out
}

// Gateways returns the first gateways by name from the workers' rows. It ignores which
// of them are alive, so every reporter reports the same list.
func (v *reporterView) Gateways() []presence.Gateway {
	var out []presence.Gateway
	for _, w := range v.hub.Workers() {
		if w.Gateway != "" && len(out) < maxGateways {
			out = append(out, presence.Gateway{Node: w.Worker, Address: w.Gateway})
		}
	}
	return out
}

func (v *reporterView) Withheld() uint64 { return uint64(v.fitness.withheldCount()) }

func (v *reporterView) WaitCaughtUp(ctx context.Context) error { return v.fitness.waitFitOrAlone(ctx) }

// evicted reports whether a start of a node was evicted, and the node has not come back.
func (v *reporterView) evicted(node fleet.Worker, boot uint64) bool {
	at := v.db.At(record.Node(node))
	return at.Evicted() && boot <= at.Incarnation.Boot
}

package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Recover carries out one step of an operator's decision.
func (g *Guard) Recover(ctx context.Context, req *regionv1.RecoverRequest) (_ *regionv1.RecoverResponse, err error) {
	waits := g.Waits()
	has := g.cfg.DB.Received()
	g.mu.Lock()
	out := &regionv1.RecoverResponse{Missing: g.missing || waits || g.damage != ""}
	switch req.GetStep() {
	case regionv1.RecoverStep_RECOVER_STEP_HOLD:
		if !g.held {
			g.before = has.Shared
		}
		g.held = true
	case regionv1.RecoverStep_RECOVER_STEP_RELEASE:
		g.held = false
	case regionv1.RecoverStep_RECOVER_STEP_START_OVER:
		g.held = false
		g.damage = ""
		g.startedOver = true
	}
	g.mu.Unlock()
	switch req.GetStep() {
	case regionv1.RecoverStep_RECOVER_STEP_HOLD:
		g.cfg.OnHeld()
	case regionv1.RecoverStep_RECOVER_STEP_MERGE:
		err = g.mergeAll(ctx, req, out)
	case regionv1.RecoverStep_RECOVER_STEP_START_OVER:
		g.cfg.BeginAlone()
	}
	if slices.ContainsFunc(out.Checkpoints, (*regionv1.MergedCheckpoint).GetAdded) {
		g.setDamage("")
		g.cfg.BeginAlone()
	}
	for _, c := range out.Checkpoints {
		if c.GetDamage() != "" {
			g.setDamage(c.GetDamage())
		}
	}
	return out, err
}

func (g *Guard) setDamage(damage string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.damage = damage
}

// mergeAll merges the newest checkpoint of each node. It begins with the latest start, whose checkpoint
// shows which of the other nodes were evicted: a storage keeps the checkpoints of every host that it has seen.
// It adds what it finds to out, and stops at a checkpoint of a later generation.
func (g *Guard) mergeAll(ctx context.Context, req *regionv1.RecoverRequest, out *regionv1.RecoverResponse) error {
	address := cmp.Or(req.GetFrom(), g.cfg.Storage)
	if address == "" {
		return nil
	}
	in, starts, err := g.list(ctx, address, record.Node(req.GetOf()))
	if err != nil {
		return err
	}
	byNode := map[record.Node][]record.Incarnation{}
	for _, start := range starts {
		byNode[start.Node] = append(byNode[start.Node], start)
	}
	// A node that writes takes its own rows from no peer, so it has to read some checkpoint itself.
	needsAny := !g.Waits() && len(byNode[g.cfg.Node]) == 0
	for _, start := range starts {
		node := start.Node
		isEvicted := g.cfg.DB.At(node).Evicted() && req.GetOf() == ""
		isSkipped := slices.Contains(req.GetSkip(), string(node)) && !needsAny
		if start != byNode[node][0] || node != g.cfg.Node && (isEvicted || isSkipped) {
			continue
		}
		needsAny = false
		var added bool
		generation := g.cfg.Generation // of the checkpoint
		found, err := g.withNewest(ctx, in, byNode[node], func(c checkpoint) (err error) {
			generation = c.generation
			if g.accepts(generation, req) {
				added, err = g.merge(ctx, c.db)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("restore the checkpoint of %s: %w", node, err)
		}
		found.Added = added
		switch {
		case generation.Number > g.cfg.Generation.Number:
			out.Later = &regionv1.LaterCheckpoint{
				Node: string(node), MomentUnixMs: found.MomentUnixMs, Storage: address,
				Generation: &clusterv1.Generation{Number: generation.Number, Bits: generation.Bits},
			}
			return nil
		case !g.accepts(generation, req):
			out.OtherFirstGeneration = out.OtherFirstGeneration || g.cfg.Generation.Number == 1
		case found.MomentUnixMs != 0 || found.Damage != "":
			out.Checkpoints = append(out.Checkpoints, found)
		}
	}
	return nil
}

// accepts reports whether a request may merge a checkpoint of a generation. Only a reseed discards data,
// and it raises the number. So two generations with the number 1 may be merged.
func (g *Guard) accepts(of gossip.Generation, req *regionv1.RecoverRequest) bool {
	return of == g.cfg.Generation || req.GetAnyFirstGeneration() && of.Number == 1 && g.cfg.Generation.Number == 1
}

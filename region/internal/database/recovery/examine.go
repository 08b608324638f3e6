package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// hasCheckpoints reports whether the storage answers in time, and has checkpoints of this node.
func (g *Guard) hasCheckpoints(ctx context.Context) bool {
	if g.cfg.Storage == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, listWithin)
	defer cancel()
	_, starts, _ := g.list(ctx, g.cfg.Storage, g.cfg.Node) // examine reports the error
	return len(starts) > 0
}

// examine adds the node's newest checkpoint to the evidence. It tries until the storage answers.
func (g *Guard) examine(ctx context.Context) error {
	began := time.Now()
	pause := backoff.New(backoff.Config{Base: time.Second, Max: failureAfter}, g.cfg.DB.Incarnation().Bits)
	for g.cfg.Storage != "" && !g.StartedOver() {
		tried := time.Now()
		want, err := g.readEvidence(ctx)
		if err == nil {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.want = want
			g.examined = true
			return nil
		}
		if !storage.Unreachable(err) || time.Since(began) >= failureAfter {
			select {
			case g.unreadable <- fmt.Errorf("read this node's earlier checkpoints: %w", err):
			default:
			}
		}
		if err := backoff.Wait(ctx, pause.Next()+time.Since(tried)); err != nil {
			return err
		}
	}
	return nil
}

func (g *Guard) readEvidence(ctx context.Context) (evidence, error) {
	want := g.marked
	in, starts, err := g.list(ctx, g.cfg.Storage, g.cfg.Node)
	if err != nil || len(starts) == 0 || starts[0] == g.opened.Incarnation {
		return want, err
	}
	found, err := g.withNewest(ctx, in, starts, func(c checkpoint) error {
		if c.generation != g.cfg.Generation && c.generation.Number <= g.cfg.Generation.Number {
			return nil
		}
		has := c.db.Received()
		if hasTables(c.db) {
			want.shared = has.Shared
		}
		own, err := hasOwnRows(ctx, c.db, g.cfg.Node)
		if own {
			want.own = has.At(g.cfg.Node)
		}
		return err
	})
	if found.GetDamage() != "" && want.own == (record.Position{}) {
		want.own = anyPosition // the damaged part may have had data
	}
	return want, err
}

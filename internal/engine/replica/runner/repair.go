package runner

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
)

// To hash all rows takes long, and damage is rare. So a node rests after each comparison, and after
// its start.
const (
	repairRest = 10 * time.Minute // unless the comparison has found damage
	sumShare   = 1000             // and in any case so many times as long as the hashing took
)

// repairRests says when a node may compare rows again. Safe for concurrent use.
type repairRests struct {
	mu    sync.Mutex
	until time.Time
}

func (r *repairRests) over() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !time.Now().Before(r.until)
}

func (r *repairRests) rest(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.until = time.Now().Add(d)
}

// repair compares rows with a peer. Rows that differ although both nodes have received the
// same were damaged by a bug or a bad disk, and are fetched again.
func (r *Runner) repair(ctx context.Context, n record.Node) error {
	if !r.rests.over() {
		return nil
	}
	r.rests.rest(repairRest)
	start := time.Now()
	mine, err := r.cfg.Store.Sums(ctx)
	least := sumShare * time.Since(start)
	r.rests.rest(max(least, repairRest))
	if err != nil {
		return err
	}
	digest := sha256.Sum256(replica.AppendSums(nil, mine))
	b, err := r.ask(ctx, n, sumsTime, askSums, digest[:])
	if err != nil || len(b) == 0 {
		return err
	}
	theirs, err := replica.ReadSums(b)
	if err != nil {
		return err
	}
	nodes, buckets := replica.Differ(mine, theirs)
	if len(nodes)+len(buckets) > 0 {
		r.rests.rest(least)
	}
	for _, of := range nodes {
		if err := r.repairNode(ctx, n, of); err != nil {
			return fmt.Errorf("repair the rows of %s: %w", of, err)
		}
	}
	if len(buckets) == 0 {
		return nil
	}
	r.counts.damaged.Add(1)
	r.cfg.Logger.Error("shared rows differ from a peer's that has received the same; they are mended", "peer", string(n), "buckets", len(buckets))
	return r.sync(ctx, n, store.Question{Buckets: buckets}, store.Repair)
}

// repairNode fetches the rows of a node from that node. If it is not connected, the copies of
// this node and of the peer are merged.
func (r *Runner) repairNode(ctx context.Context, peer, of record.Node) error {
	if of == r.cfg.Node {
		return nil // the peer fetches them from here
	}
	r.counts.damaged.Add(1)
	r.cfg.Logger.Error("the rows of a node differ from a peer's at the same position; they are mended", "node", string(of), "peer", string(peer))
	r.mu.Lock()
	there := r.peers[of] != nil
	r.mu.Unlock()
	if there {
		return r.sync(ctx, of, store.Question{Node: of}, store.Repair)
	}
	return r.sync(ctx, peer, store.Question{Node: of}, store.Unite)
}

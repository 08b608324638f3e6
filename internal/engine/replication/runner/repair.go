package runner

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/timing/timescale"
)

// To hash all rows takes long, and damage is rare. So a node rests between comparisons.
const (
	repairRest  = 10 * time.Minute // after its start, and after it found all rows equal
	sumShare    = 1000             // each rest is so many times as long as the hashing took
	longestRest = time.Hour        // the limit of that, as the process may have been paused while it hashed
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
	r.rests.rest(longestRest) // no other comparison begins meanwhile
	start := time.Now()
	mine, err := r.cfg.Store.Sums(ctx)
	rest := min(sumShare*time.Since(start), longestRest)
	defer func() { r.rests.rest(rest) }()
	if err != nil {
		return err
	}
	theirs, err := r.askSums(ctx, n, mine)
	if err != nil {
		return err
	}
	nodes, buckets := replication.Differ(mine, theirs)
	if len(nodes)+len(buckets) == 0 && maps.Equal(mine.Shared, theirs.Shared) { // otherwise shared rows were not compared
		rest = max(rest, timescale.Of(repairRest))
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
	r.cfg.Logger.Error("shared rows differ from a peer's although both nodes received the same changes; repairing them", "peer", string(n), "buckets", len(buckets))
	return r.sync(ctx, n, store.Question{Buckets: buckets}, store.Repair)
}

// askSums returns the hashes of a peer's rows.
func (r *Runner) askSums(ctx context.Context, n record.Node, mine store.Sums) (store.Sums, error) {
	digest := sha256.Sum256(replication.AppendSums(nil, mine))
	b, err := r.ask(ctx, n, sumsTime, askSums, digest[:])
	if err != nil || len(b) == 0 {
		return mine, err
	}
	return replication.ReadSums(b)
}

// repairNode fetches the rows of a node from that node. If it is not connected, the copies of
// this node and of the peer are merged.
func (r *Runner) repairNode(ctx context.Context, peer, of record.Node) error {
	if of == r.cfg.Node {
		return nil // the peer fetches them from here
	}
	r.counts.damaged.Add(1)
	r.cfg.Logger.Error("a node's rows differ from a peer's copy although both received the same changes; repairing them", "node", string(of), "peer", string(peer))
	r.mu.Lock()
	there := r.peers[of] != nil
	r.mu.Unlock()
	if there {
		return r.sync(ctx, of, store.Question{Node: of}, store.Repair)
	}
	return r.sync(ctx, peer, store.Question{Node: of}, store.Unite)
}

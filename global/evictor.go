package global

import (
	"context"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
)

// evictor records that global nodes will not come back, so that status no longer lists them.
type evictor struct {
	self     record.Node
	shards   *shards
	members  func() []mesh.Peer
	responds func(context.Context, mesh.Peer) bool // reports whether a node answers at its gRPC address
}

// evict evicts a global node, unless it runs.
func (e evictor) evict(ctx context.Context, node, who string, _ bool) (boot uint64, _ int, err error) {
	name, known := record.Node(node), false
	var peer mesh.Peer
	for _, p := range e.members() {
		if p.Node != name {
			continue
		}
		known, boot, peer = true, p.Boot, p
		if p.IsAlive() {
			return 0, 0, fmt.Errorf("global node %q: %w: it is still running; stop it first, and try again a few seconds later",
				node, adminport.ErrInUse)
		}
	}
	if name == e.self {
		return 0, 0, fmt.Errorf("global node %q: %w: it is running and cannot evict itself; send the request to another global node", node, adminport.ErrInUse)
	}
	if !known || e.shards.isEvicted(name, boot) {
		return 0, 0, fmt.Errorf("%w among the global nodes: %q", adminport.ErrNoWorker, node)
	}
	if err := e.checkSilent(ctx, peer); err != nil {
		return 0, 0, fmt.Errorf("global node %q: %w: %w", node, adminport.ErrInUse, err)
	}
	row := store.Row{record.Of(node), record.Of(int64(boot)), record.Of(who)}
	_, err = e.shards.list.store.Update(ctx, func(tx store.Tx) error { return tx.Put(tableEvicted, row) })
	if err != nil {
		return 0, 0, fmt.Errorf("evict global node %q: %w", node, err)
	}
	return boot, 0, e.shards.applyEviction(row)
}

// silenceTimeout is how long a node that is about to be evicted may take to answer.
const silenceTimeout = 2 * time.Second

// checkSilent returns an error if a global node answers at its gRPC address. Membership
// cannot tell a node that has ended from one whose UDP packets are dropped.
func (e evictor) checkSilent(ctx context.Context, p mesh.Peer) error {
	probe, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	if e.responds(probe, p) {
		return &adminport.IsolatedError{GRPC: p.Gateway, Gossip: p.Address}
	}
	return ctx.Err()
}

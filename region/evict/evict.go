//go:build ignore

package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/host/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/admin"
	"github.com/firebreak-dev/firebreak/region/table"
)

// connectedTag begins a question to a peer: the name of a node follows, and the answer
// is one byte, 1 if the peer is connected to that node.
const connectedTag byte = 0x04

// evictor removes the rows of workers that will not come back.
type evictor struct {
	*engine
	grpc string // host:port at which clients dial this node
}

// A node that was killed is taken for alive until membership notices its silence, which
// takes some seconds. An eviction waits that long, so that it works as soon as an alarm
// suggests it. With the questions to peers it takes less than the 10 s that commands wait.
const (
	endPatience = 5 * time.Second
	endInterval = 250 * time.Millisecond
	lastAttempt = 2*askTimeout + 2*endInterval // the waiting ends this long before the caller's deadline
)

// evictWorker makes every node of the region delete the rows that a worker owned. They
// stay deleted unless the worker comes back. It refuses to evict a worker whose node
// runs: any node of the region is connected with it, or it answers at its gRPC address.
func (e evictor) evictWorker(ctx context.Context, worker, who string, allowShrink bool) (boot uint64, machines int, err error) {
	name := record.Node(worker)
	silent := make(chan error, 1)
	go func() { silent <- e.checkSilent(ctx, name) }() // in parallel, as a dead host takes the whole timeout
	boot, at, err := e.awaitEnd(ctx, name)
	err = cmp.Or(err, <-silent, ctx.Err())
	if err != nil {
		return 0, 0, fmt.Errorf("worker %q: %w: %w", worker, admin.ErrInUse, err)
	}
	if boot == 0 && at == (record.Position{}) || at.Evicted() && boot <= at.Incarnation.Boot {
		return e.finishEviction(ctx, name, at, who)
	}
	if machines, err = e.countMachines(ctx, worker); err != nil {
		return 0, 0, err
	}
	if machines > 0 && !allowShrink {
		return 0, 0, fmt.Errorf("worker %q: %w: it has %d machines, which would go out of service everywhere; if its host is gone too, allow it (--allow-shrink)", worker, admin.ErrInUse, machines)
	}
	boot = max(boot, at.Incarnation.Boot)
	if at, err = e.db.Evict(ctx, name, record.Position{Incarnation: record.Incarnation{Node: name, Boot: boot}}); err == nil {
		err = writeEvictionRow(ctx, e.db, at, who)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("evict worker %q: %w", worker, err)
	}
	e.log.Warn("worker evicted", "worker", worker, "boot", boot, "machines", machines, "who", who)
	return boot, machines, nil
}

// awaitEnd returns once no node of the region takes a worker's node for alive: its last
// known boot, and the latest position that any node has received from it.
func (e evictor) awaitEnd(ctx context.Context, name record.Node) (boot uint64, at record.Position, err error) {
	patience := endPatience
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)-lastAttempt)
	}
	wait, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		var ending bool
		boot, at, ending, err = e.findEnd(ctx, name)
		if err == nil || !ending || backoff.Wait(wait, endInterval) != nil {
			return boot, at, err
		}
	}
}

// findEnd is one attempt of awaitEnd. It returns an error while the node may be alive;
// ending is true if the node may have ended a moment ago.
func (e evictor) findEnd(ctx context.Context, name record.Node) (boot uint64, at record.Position, ending bool, err error) {
	if name == record.Node(e.cfg.Node) {
		return 0, at, false, errRuns
	}
	at = e.db.At(name)
	boot = at.Incarnation.Boot
	for _, p := range e.mesh.Peers() {
		if p.Node != name {
			continue
		}
		boot = max(boot, p.Boot)
		if p.IsAlive() && e.respondsNow(ctx, name) {
			return 0, at, false, errRuns
		} else if p.IsAlive() {
			return 0, at, true, errors.New("its node does not answer, but did a few seconds ago; try again in a few seconds")
		}
	}
	known, by := e.lastSeenByPeers(ctx, name)
	if err := ctx.Err(); err != nil { // peers that had no time to answer may be connected with it
		return 0, at, false, err
	}
	if at.Before(known) {
		at = known
	}
	if by != "" {
		return 0, at, true, fmt.Errorf("node %q is connected with it; stop it first, or if it has just ended, try again in a few seconds", by)
	}
	return boot, at, false, nil
}

var errRuns = errors.New("its node runs; stop it first")

// writeEvictionRow records an eviction for operators, and for the worker in case it
// comes back.
func writeEvictionRow(ctx context.Context, s store.Store, at record.Position, who string) error {
	_, err := s.Update(ctx, func(tx store.Tx) error {
		return tx.Put(table.Evicted, store.Row{record.Of(string(at.Incarnation.Node)), record.Of(int64(at.Incarnation.Boot)), record.Of(who)})
	})
	return err
}

// finishEviction handles a worker without rows. If an earlier attempt evicted the
// worker and failed afterwards, it writes the missing row; otherwise the worker is
// unknown.
func (e evictor) finishEviction(ctx context.Context, name record.Node, at record.Position, who string) (boot uint64, machines int, err error) {
	noted, err := e.evictedBoots(ctx, []record.Node{name})
	if err != nil {
		return 0, 0, err
	}
	if e.db.Received().Nodes[name] != at || noted[name] >= at.Incarnation.Boot {
		return 0, 0, fmt.Errorf("%w in region %s: %q", admin.ErrNoWorker, e.cfg.Region, name)
	}
	return at.Incarnation.Boot, 0, writeEvictionRow(ctx, e.db, at, who)
}

// lastSeenByPeers returns the latest position that a live peer has received from a
// node, and the name of a peer that is connected to it, if any.
func (e evictor) lastSeenByPeers(ctx context.Context, node record.Node) (at record.Position, by record.Node) {
	ask, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	live := e.livePeers()
	for _, r := range e.runner.Survey(ask, live) {
		if r.Err == nil && at.Before(r.Have.At(node)) {
			at = r.Have.At(node)
		}
	}
	return at, connectedWith(ctx, live, func(ctx context.Context, p record.Node) ([]byte, error) {
		return e.mesh.Ask(ctx, p, append([]byte{connectedTag}, node...))
	})
}

// connectedWith asks all peers in parallel whether they are connected to a node, and
// returns the first that is. A peer that does not answer cannot hide the answers of
// others.
func connectedWith(ctx context.Context, peers []record.Node, ask func(context.Context, record.Node) ([]byte, error)) (by record.Node) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found := make(chan record.Node, len(peers))
	for _, p := range peers {
		go func() {
			if b, err := ask(ctx, p); err != nil || len(b) == 0 || b[0] != 1 {
				p = ""
			}
			found <- p
		}()
	}
	for range peers {
		if by = <-found; by != "" {
			return by
		}
	}
	return ""
}

// answerConnected answers a question with connectedTag.
func (n *Node) answerConnected(node record.Node) []byte {
	if n.members.connectedPeers()[node] {
		return []byte{1}
	}
	return []byte{0}
}

// respondsNow reports whether a node answers a question. Membership lists a node as
// alive for some seconds after it ended.
func (e evictor) respondsNow(ctx context.Context, node record.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, clockTimeout)
	defer cancel()
	_, err := e.askTime(ctx, node)
	return err == nil
}

// countMachines counts the machines that a worker claims, without ended ones.
func (e evictor) countMachines(ctx context.Context, worker string) (count int, err error) {
	snap, err := e.db.Snapshot(ctx)
	if err != nil {
		return 0, fmt.Errorf("count the machines of %q: %w", worker, err)
	}
	defer snap.Close()
	err = snap.Scan(table.Machines, []record.Value{record.Of(worker)}, func(row store.Row, _ record.Position, _ int64) error {
		c, err := table.ClaimOf(e.cfg.Region, row)
		if err != nil || c.IsClaim() {
			count++
		}
		return nil
	})
	return count, err
}

// Package evict removes the rows of workers that will not come back. An eviction takes a
// worker's machines out of service everywhere, so it is refused while anything suggests
// that the worker's node still runs.
//
// This package is not a supported API: any release may change it.
package evict

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Evictor evicts workers. Set all fields before the first call. Safe for concurrent use.
type Evictor struct {
	Region    fleet.Region
	Self      record.Node
	GRPC      string // host:port at which clients dial this node
	Store     store.Store
	Mesh      peer.Mesh
	Survey    func(context.Context, []record.Node) []runner.Report // see [peer.Client.Survey]
	Workers   func() []table.Worker                                // returns the rows of fleet_workers
	Connected func(record.Node) bool                               // reports whether this node is connected with a peer
	// OwnedRows counts a node's rows in users' tables; "" means none.
	OwnedRows func(context.Context, record.Node) (string, error)
	// Responds reports whether a node answers a question over the mesh now.
	Responds func(context.Context, record.Node) bool
	// RespondsAt reports whether a node answers at a gRPC address.
	RespondsAt func(ctx context.Context, node record.Node, address string) bool
	// InheritDestroys copies a worker's destroys to this node's rows, so that they outlast its eviction.
	InheritDestroys func(context.Context, fleet.Worker) error
	Logger          *slog.Logger
}

// A node that was killed is taken for alive until membership notices its silence, which
// takes some seconds. An eviction waits that long, so that it works as soon as an alarm
// suggests it. With the questions to peers it takes less than the 10 s that commands wait.
const (
	endPatience = 5 * time.Second
	endInterval = 250 * time.Millisecond
	lastAttempt = 2*peer.AskTimeout + 2*endInterval // the waiting ends this long before the caller's deadline
)

// Evict makes every node of the region delete the rows that a worker owned. They
// stay deleted unless the worker comes back. It refuses to evict a worker whose node
// runs: any node of the region is connected with it, or it answers at its gRPC address.
func (e *Evictor) Evict(
	ctx context.Context, worker, who string, allowShrink bool,
) (boot uint64, machines int, err error) {
	name := record.Node(worker)
	silent := make(chan error, 1)
	go func() { silent <- e.checkSilent(ctx, name) }() // in parallel, as a dead host takes the whole timeout
	boot, at, err := e.awaitEnd(ctx, name)
	err = cmp.Or(err, <-silent, ctx.Err())
	if err != nil {
		return 0, 0, fmt.Errorf("worker %q: %w: %w", worker, adminport.ErrInUse, err)
	}
	if boot == 0 && at == (record.Position{}) || at.Evicted() && boot <= at.Incarnation.Boot {
		return e.finishEviction(ctx, name, at, who)
	}
	if err := e.Store.Reach(ctx, record.Received{Nodes: map[record.Node]record.Position{name: at}}); err != nil {
		return 0, 0, fmt.Errorf("this node still lacks the last writes of worker %q, which its peers have; try again: %w", worker, err)
	}
	if machines, err = e.countMachines(ctx, worker); err != nil {
		return 0, 0, err
	}
	rows, err := e.OwnedRows(ctx, name)
	if err != nil {
		return 0, 0, err
	}
	if rows != "" && !allowShrink {
		return 0, 0, fmt.Errorf("%w: %w", adminport.ErrInUse, adminport.OwnsRows(worker, machines, rows))
	}
	if machines > 0 && !allowShrink {
		return 0, 0, fmt.Errorf("worker %q: %w: it has %d machines, which would stop getting traffic; "+
			"if its host is gone too, pass --allow-shrink", worker, adminport.ErrInUse, machines)
	}
	if err := e.InheritDestroys(ctx, fleet.Worker(worker)); err != nil {
		return 0, 0, fmt.Errorf("keep the destroys of worker %q: %w", worker, err)
	}
	boot = max(boot, at.Incarnation.Boot)
	at, err = e.Store.Evict(ctx, name, record.Position{Incarnation: record.Incarnation{Node: name, Boot: boot}})
	if err == nil {
		err = writeEvictionRow(ctx, e.Store, at, who)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("evict worker %q: %w", worker, err)
	}
	e.Logger.Warn("worker evicted", "worker", worker, "boot", boot, "machines", machines, "rows", rows, "who", who)
	return boot, machines, nil
}

// awaitEnd returns once no node of the region takes a worker's node for alive: its last
// known boot, and the latest position that any node has received from it.
func (e *Evictor) awaitEnd(ctx context.Context, name record.Node) (boot uint64, at record.Position, err error) {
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
func (e *Evictor) findEnd(
	ctx context.Context, name record.Node,
) (boot uint64, at record.Position, ending bool, err error) {
	if name == e.Self {
		return 0, at, false, errRuns
	}
	at = e.Store.At(name)
	boot = at.Incarnation.Boot
	for _, p := range e.Mesh.Peers() {
		if p.Node != name {
			continue
		}
		boot = max(boot, p.Boot)
		if p.IsAlive() && e.Responds(ctx, name) {
			return 0, at, false, errRuns
		} else if p.IsAlive() {
			return 0, at, true, errJustEnded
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
		return 0, at, true, fmt.Errorf("node %q is still connected to it; stop it first, "+
			"or if it has just stopped, try again in a few seconds", by)
	}
	return boot, at, false, nil
}

var (
	errRuns      = errors.New("its node is still running; stop it first")
	errJustEnded = errors.New("its node stopped answering only a few seconds ago and may still be running; try again in a few seconds")
)

// writeEvictionRow records an eviction for operators, and for the worker in case it
// comes back.
func writeEvictionRow(ctx context.Context, s store.Store, at record.Position, who string) error {
	row := store.Row{record.Of(string(at.Incarnation.Node)), record.Of(int64(at.Incarnation.Boot)), record.Of(who)}
	_, err := s.Update(ctx, func(tx store.Tx) error { return tx.Put(table.Evicted, row) })
	return err
}

// finishEviction handles a worker without rows. If an earlier attempt evicted the
// worker and failed afterwards, it writes the missing row; otherwise the worker is
// unknown.
func (e *Evictor) finishEviction(
	ctx context.Context, name record.Node, at record.Position, who string,
) (boot uint64, machines int, err error) {
	noted, err := machinequery.EvictedBoots(ctx, e.Store, name)
	if err != nil {
		return 0, 0, err
	}
	if e.Store.Received().Nodes[name] != at || noted[name] >= at.Incarnation.Boot {
		return 0, 0, fmt.Errorf("%w in region %s: %q", adminport.ErrNoWorker, e.Region, name)
	}
	return at.Incarnation.Boot, 0, writeEvictionRow(ctx, e.Store, at, who)
}

// lastSeenByPeers returns the latest position that a live peer has received from a
// node, and the name of a peer that is connected to it, if any.
func (e *Evictor) lastSeenByPeers(ctx context.Context, node record.Node) (at record.Position, by record.Node) {
	live := peer.Live(e.Mesh)
	for _, r := range e.Survey(ctx, live) {
		if r.Err == nil && at.Before(r.Have.At(node)) {
			at = r.Have.At(node)
		}
	}
	return at, connectedWith(ctx, live, func(ctx context.Context, p record.Node) ([]byte, error) {
		return e.Mesh.Ask(ctx, p, append([]byte{peer.ConnectedTag}, node...))
	})
}

// connectedWith asks all peers in parallel whether they are connected to a node, and
// returns the first that is. A peer that does not answer cannot hide the answers of
// others.
func connectedWith(
	ctx context.Context, peers []record.Node, ask func(context.Context, record.Node) ([]byte, error),
) record.Node {
	ctx, cancel := context.WithTimeout(ctx, peer.AskTimeout)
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
		if by := <-found; by != "" {
			return by
		}
	}
	return ""
}

// Answer answers a question with peer.ConnectedTag. The question is the name of a node, and
// the answer is one byte, 1 if this node is connected with that one.
func (e *Evictor) Answer(_ context.Context, _ record.Node, question []byte) ([]byte, error) {
	if e.Connected(record.Node(question)) {
		return []byte{1}, nil
	}
	return []byte{0}, nil
}

// countMachines counts the machines that a worker claims, without ended ones, and without
// copies that another replica has too.
func (e *Evictor) countMachines(ctx context.Context, worker string) (count int, err error) {
	snap, err := e.Store.Snapshot(ctx)
	if err != nil {
		return 0, fmt.Errorf("count the machines of %q: %w", worker, err)
	}
	defer snap.Close()
	replaced := e.hasReplicaBesides(worker)
	key := []record.Value{record.Of(worker)}
	err = snap.Scan(table.Machines, key, func(row store.Row, _ record.Position, _ int64) error {
		c, err := table.ClaimOf(e.Region, row)
		if err != nil || c.IsClaim() && !(replaced && trait.Shared(table.MetadataOf(row))) {
			count++
		}
		return nil
	})
	return count, err
}

// hasReplicaBesides reports whether another worker is a current replica, and its node runs.
func (e *Evictor) hasReplicaBesides(worker string) bool {
	live := append(peer.Live(e.Mesh), e.Self)
	return slices.ContainsFunc(e.Workers(), func(w table.Worker) bool {
		replica, _ := w.Replica()
		return replica.Current && string(w.Worker) != worker && slices.Contains(live, record.Node(w.Worker))
	})
}

//go:build ignore

package region

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/fitness"
	"github.com/firebreak-dev/firebreak/region/table"
)

// knownNodes returns all known nodes of the region except this one.
func (e *engine) knownNodes(ctx context.Context) ([]record.Node, error) {
	var met []fitness.Peer
	var names []record.Node
	for _, p := range e.mesh.Peers() {
		met, names = append(met, fitness.Peer{Node: p.Node, Boot: p.Boot}), append(names, p.Node)
	}
	var starts []record.Incarnation
	for _, at := range e.db.Received().Nodes {
		if !at.Evicted() {
			starts, names = append(starts, at.Incarnation), append(names, at.Incarnation.Node)
		}
	}
	evicted, err := e.evictedBoots(ctx, names)
	if err != nil {
		return nil, err
	}
	return fitness.Known(record.Node(e.cfg.Node), starts, met, evicted), nil
}

// A node that starts meets a running seed within meetSeedsTimeout.
const meetSeedsTimeout = 5 * time.Second

// isLastNode reports whether this node is the only one left in its region. That is the
// case if nodes were evicted and no seed has introduced another node since the start.
// The rows alone do not suffice: a restored disk may know the evictions but not the
// nodes that joined afterwards.
func (e *engine) isLastNode(ctx context.Context) (bool, error) {
	if time.Since(e.started) < meetSeedsTimeout {
		return false, nil
	}
	snap, err := e.db.Snapshot(ctx)
	if err != nil {
		return false, fmt.Errorf("look for evicted nodes: %w", err)
	}
	defer snap.Close()
	some := errors.New("there are some")
	err = snap.Scan(table.Evicted, nil, func(store.Row, record.Position, int64) error { return some })
	if errors.Is(err, some) {
		return true, nil
	}
	return false, err
}

// evictedBoots returns the last evicted boot of those nodes among names that were
// evicted. It looks up single names because fleet_evicted has a row for every host that
// ever left the region.
func (e *engine) evictedBoots(ctx context.Context, names []record.Node) (map[record.Node]uint64, error) {
	snap, err := e.db.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for evicted nodes: %w", err)
	}
	defer snap.Close()
	out := map[record.Node]uint64{}
	for _, name := range names {
		err := snap.Scan(table.Evicted, []record.Value{record.Of(string(name))}, func(row store.Row, _ record.Position, _ int64) error {
			out[name] = uint64(max(row[1].Int, 0))
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// catchUpResult tells what a round of questions to peers has shown.
type catchUpResult struct {
	answers        map[record.Node]fitness.Answer
	fitPeers       []mesh.Peer // live peers that reported that they are fit
	withheld       int         // records of any table that this node withholds
	withheldClaims int         // withheld records that may be claims; see countWithheld
}

// catchUpWith asks nodes what they have received, waits up to catchUpTimeout until this
// node has received and indexed the same, and reports with which nodes it has caught
// up.
func (e *engine) catchUpWith(ctx context.Context, nodes []record.Node) (m catchUpResult, err error) {
	ask, cancel := context.WithTimeout(ctx, askTimeout)
	reports := e.runner.Survey(ask, nodes)
	cancel()
	if m.answers, err = e.waitForReports(ctx, reports); err != nil {
		return m, err
	}
	for _, p := range e.mesh.Peers() {
		if m.answers[p.Node].Fit && p.IsAlive() {
			m.fitPeers = append(m.fitPeers, p)
		}
	}
	m.withheld, m.withheldClaims, err = e.countWithheld(ctx)
	return m, err
}

// waitForReports waits up to catchUpTimeout until this node has received and indexed
// what the reports contain. It returns an answer for each node that sent a report.
func (e *engine) waitForReports(ctx context.Context, reports []runner.Report) (map[record.Node]fitness.Answer, error) {
	wait, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	out := map[record.Node]fitness.Answer{}
	for _, r := range reports {
		if r.Err != nil {
			continue
		}
		err := e.db.Reach(wait, r.Have)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		out[r.Node] = fitness.Answer{Fit: r.Fit, CaughtUp: err == nil}
	}
	return out, e.hub.CatchUp(ctx)
}

// countWithheld counts the withheld records, and those of them that could be claims of
// machines. A record that was written in another worker's name is never shown, so it
// does not count as a claim: otherwise whoever can write one could keep a whole region
// stale.
func (e *engine) countWithheld(ctx context.Context) (all, claims int, err error) {
	list, err := e.withheldRecords(ctx)
	for _, w := range list {
		if w.Table == table.Machines && w.Reason != store.ReasonOwner {
			claims++
		}
	}
	return len(list), claims, err
}

func (e *engine) withheldRecords(ctx context.Context) ([]store.Withheld, error) {
	snap, err := e.db.Snapshot(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for withheld records: %w", err)
	}
	defer snap.Close()
	list, err := snap.Withheld()
	if err != nil {
		return nil, fmt.Errorf("look for withheld records: %w", err)
	}
	return list, nil
}

// Begun returns nil once this node may write.
func (e *engine) Begun(ctx context.Context) error { return e.db.Begun(ctx) }

// Everywhere reports whether every live node has received this node's rows up to
// position `at`. Before it returns, this node has received everything that those nodes
// had.
func (e *engine) Everywhere(ctx context.Context, at record.Position) (bool, error) {
	reports, err := e.catchUpWithAll(ctx, e.livePeers())
	if err != nil {
		return false, err
	}
	for _, r := range reports {
		if !r.Have.ReachesPosition(at.Incarnation.Node, at) {
			return false, nil
		}
	}
	return true, nil
}

// livePeers lists the peers that membership considers alive.
func (e *engine) livePeers() (out []record.Node) {
	for _, peer := range e.mesh.Peers() {
		if peer.IsAlive() {
			out = append(out, peer.Node)
		}
	}
	return out
}

// catchUpWithAll asks nodes what they have received, and waits until this node has
// received it too. It fails if a node does not answer.
func (e *engine) catchUpWithAll(ctx context.Context, nodes []record.Node) ([]runner.Report, error) {
	ask, cancel := context.WithTimeout(ctx, askTimeout)
	reports := e.runner.Survey(ask, nodes)
	cancel()
	for _, r := range reports {
		if r.Err != nil {
			return nil, fmt.Errorf("catch up with %s: %w", r.Node, r.Err)
		}
		if err := e.db.Reach(ctx, r.Have); err != nil {
			return nil, fmt.Errorf("catch up with %s: %w", r.Node, err)
		}
	}
	return reports, nil
}

// ownEvictedBoot returns the last evicted boot of this worker, or 0 if it was never
// evicted.
func (e *engine) ownEvictedBoot(ctx context.Context) (boot uint64, err error) {
	snap, err := e.db.Snapshot(ctx)
	if err != nil {
		return 0, fmt.Errorf("look whether this worker is evicted: %w", err)
	}
	defer snap.Close()
	err = snap.Scan(table.Evicted, []record.Value{record.Of(string(e.cfg.Node))}, func(row store.Row, _ record.Position, _ int64) error {
		boot = uint64(max(row[1].Int, 0))
		return nil
	})
	return boot, err
}

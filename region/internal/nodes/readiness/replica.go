package readiness

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/expiry"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Replica implements [Source] with a node's database and its peers. Set all fields before
// the first call. Safe for concurrent use.
type Replica struct {
	Self    record.Node
	Started time.Time // when this node started
	OwnSeed bool      // all seeds lead to this node itself
	Store   store.Store
	Index   interface{ CatchUp(context.Context) error }          // waits until the index shows all that Store has
	Peers   func() []mesh.Peer                                   // returns the peers that membership knows
	Workers func() []table.Worker                                // returns the rows of fleet_workers
	Survey  func(context.Context, []record.Node) []runner.Report // see [peer.Client.Survey]
	Expiry  *expiry.Tracker
}

// Known returns the nodes that count for readiness: those of All that have neither expired nor said goodbye.
func (r *Replica) Known(ctx context.Context) ([]record.Node, error) {
	all, err := r.allExcept(ctx, Goodbyes(r.Self, r.Workers()))
	return slices.DeleteFunc(all, r.Expiry.Expired), err
}

// All returns the other nodes of the region, except the evicted ones.
func (r *Replica) All(ctx context.Context) ([]record.Node, error) { return r.allExcept(ctx, nil) }

// allExcept is All without the nodes that have not started again since their goodbye.
func (r *Replica) allExcept(ctx context.Context, goodbyes map[record.Node]uint64) ([]record.Node, error) {
	var met []Peer
	var names []record.Node
	for _, p := range r.Peers() {
		met, names = append(met, Peer{Node: p.Node, Boot: p.Boot}), append(names, p.Node)
	}
	var starts []record.Incarnation
	for _, at := range r.Store.Received().Nodes {
		if !at.Evicted() {
			starts, names = append(starts, at.Incarnation), append(names, at.Incarnation.Node)
		}
	}
	evicted, err := machinequery.EvictedBoots(ctx, r.Store, names...)
	if err != nil {
		return nil, err
	}
	for node, boot := range goodbyes {
		evicted[node] = max(evicted[node], boot)
	}
	return Known(r.Self, starts, met, evicted), nil
}

// Gateways returns the other gateways that are alive.
func (r *Replica) Gateways() (out []record.Node) {
	for _, p := range r.Peers() {
		if p.IsAlive() && p.Gateway != "" {
			out = append(out, p.Node)
		}
	}
	return out
}

// A node that starts meets a running seed within meetSeedsTimeout.
const meetSeedsTimeout = 5 * time.Second

// IsLastNode reports whether this node is the only one left in its region. That is the
// case if nodes were evicted, have expired or have said goodbye, or the node is its own seed, and it
// has met no other since the start.
// The rows alone do not suffice: a restored disk may know the evictions but not the
// nodes that joined afterwards.
func (r *Replica) IsLastNode(ctx context.Context) (bool, error) {
	if time.Since(r.Started) < meetSeedsTimeout {
		return false, nil
	}
	if r.OwnSeed || r.Expiry.IsLast() || len(Goodbyes(r.Self, r.Workers())) > 0 {
		return r.Store.Received().At(r.Self) != record.Position{}, nil // it has begun to write
	}
	return machinequery.AnyEvicted(ctx, r.Store)
}

// Progress tells what a round of questions to peers has shown.
type Progress struct {
	answers        map[record.Node]Answer
	readyGateways  []record.Node // live gateways that reported that they are ready
	withheld       int           // records of any table that this node withholds
	withheldClaims int           // withheld records that may be claims; see countWithheld
}

// Of returns the answer of a node. It is zero if the node has not answered.
func (p Progress) Of(node record.Node) Answer { return p.answers[node] }

// CatchUp asks nodes what they have received, waits up to catchUpTimeout until this
// node has received and indexed the same, and reports with which nodes it has caught
// up.
func (r *Replica) CatchUp(ctx context.Context, nodes []record.Node) (found Progress, err error) {
	if found.answers, err = r.waitForReports(ctx, r.Survey(ctx, nodes)); err != nil {
		return found, err
	}
	for _, p := range r.Peers() {
		if found.answers[p.Node].Fit && p.IsAlive() && p.Gateway != "" {
			found.readyGateways = append(found.readyGateways, p.Node)
		}
	}
	found.withheld, found.withheldClaims, err = r.countWithheld(ctx)
	return found, err
}

// waitForReports waits up to catchUpTimeout until this node has received and indexed
// what the reports contain. It returns an answer for each node that sent a report.
func (r *Replica) waitForReports(ctx context.Context, reports []runner.Report) (map[record.Node]Answer, error) {
	wait, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	out := map[record.Node]Answer{}
	for _, report := range reports {
		if report.Err != nil {
			continue
		}
		err := r.Store.Reach(wait, report.Have)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
		out[report.Node] = Answer{Fit: report.Ready, CaughtUp: err == nil}
	}
	return out, r.Index.CatchUp(ctx)
}

// countWithheld counts the withheld records, and those of them that could be claims of
// machines. A record that was written in another worker's name is never shown, so it
// does not count as a claim: otherwise whoever can write one could keep a whole region
// stale.
func (r *Replica) countWithheld(ctx context.Context) (all, claims int, err error) {
	list, err := machinequery.Withheld(ctx, r.Store)
	for _, w := range list {
		if w.Table == table.Machines && w.Reason != store.ReasonOwner {
			claims++
		}
	}
	return len(list), claims, err
}

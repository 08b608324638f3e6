// Package barrier waits until writes have arrived, at this node or at all live nodes of
// its region. Clients use it to read what they have written elsewhere.
package barrier

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	clusterv1 "github.com/firebreak-dev/firebreak/proto/firebreak/cluster/v1"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/actor"
	"github.com/firebreak-dev/firebreak/region/internal/api/machinequery"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// Barrier waits for changesets. Set all fields before the first call. Safe for concurrent
// use.
type Barrier struct {
	Self    record.Node
	Store   store.Store
	Mesh    peer.Mesh
	Members func(context.Context) []*regionv1.Member // lists the other nodes of the region
}

// WaitPosition returns once this node has received the changeset at p, or a later one
// of the same node.
func (b *Barrier) WaitPosition(ctx context.Context, p record.Position) error {
	return b.Store.Reach(ctx, record.Received{Nodes: map[record.Node]record.Position{p.Incarnation.Node: p}})
}

// Incarnation returns the start of a node that an actor id names. If the start is
// unknown yet, Incarnation waits for it, because it may just have begun. If it is over,
// the result has no bits.
func (b *Barrier) Incarnation(ctx context.Context, id actor.ID) (record.Incarnation, error) {
	nodes := []record.Node{b.Store.Incarnation().Node}
	for node := range b.Store.Received().Nodes {
		nodes = append(nodes, node)
	}
	for _, p := range b.Mesh.Peers() {
		nodes = append(nodes, p.Node)
	}
	i := slices.IndexFunc(nodes, id.IsOf)
	if i < 0 {
		return record.Incarnation{}, &actor.UnknownError{Actor: id}
	}
	w := record.Incarnation{Node: nodes[i], Boot: id.Boot()}
	if err := b.WaitPosition(ctx, record.Position{Incarnation: w}); err != nil {
		return record.Incarnation{}, err
	}
	if at := b.Store.At(w.Node).Incarnation; actor.Of(at) == id {
		return at, nil
	}
	return w, nil
}

// answerMargin is the part of a deadline that is reserved for sending the answers.
const answerMargin = 200 * time.Millisecond

// Wait waits until the nodes in scope have received the points, at most until the
// deadline of ctx. It returns for each node the points that it lacks, with the reason.
func (b *Barrier) Wait(
	ctx context.Context, scope regionv1.WaitScope, points []record.Position,
) (*regionv1.WaitResponse, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(peer.AskTimeout)
	}
	left := time.Until(deadline)
	left -= min(answerMargin, left/4)
	var there []*regionv1.Lack
	var notAsked []string
	var asked sync.WaitGroup
	if scope == regionv1.WaitScope_WAIT_SCOPE_REGION {
		live := peer.Live(b.Mesh)
		asked.Go(func() { there = b.waitPeers(ctx, live, points, left) })
		asked.Go(func() { notAsked = b.membersExcept(ctx, live) })
	}
	here, err := b.waitHere(ctx, points, left)
	asked.Wait()
	if err != nil {
		return nil, err
	}
	return &regionv1.WaitResponse{Reached: len(here)+len(there) == 0, Lacks: append(here, there...), NotAsked: notAsked}, nil
}

// membersExcept returns the other nodes of the region, without the given ones and expired hosts.
func (b *Barrier) membersExcept(ctx context.Context, nodes []record.Node) (out []string) {
	for _, m := range b.Members(ctx) {
		if m.GetState() != alarm.Expired && !slices.Contains(nodes, record.Node(m.GetNode())) {
			out = append(out, m.GetNode())
		}
	}
	return out
}

// waitPeers asks peers in parallel to wait for the points.
func (b *Barrier) waitPeers(ctx context.Context, peers []record.Node, points []record.Position, left time.Duration) []*regionv1.Lack {
	req := &regionv1.WaitRequest{TimeoutMs: left.Milliseconds()}
	for _, p := range points {
		req.Points = append(req.Points, PositionToProto(p))
	}
	body, err := proto.Marshal(req)
	if err != nil {
		panic(err) // cannot fail: the points were decoded from a message
	}
	question := append([]byte{peer.WaitTag}, body...)
	found := make([][]*regionv1.Lack, len(peers))
	var asked sync.WaitGroup
	for i, node := range peers {
		asked.Go(func() {
			var answer regionv1.WaitResponse
			body, err := b.Mesh.Ask(ctx, node, question)
			if err == nil {
				err = proto.Unmarshal(body, &answer)
			}
			found[i] = answer.GetLacks()
			if err != nil {
				found[i] = []*regionv1.Lack{{Node: string(node), Reason: fmt.Sprintf("unreachable: %v", err)}}
			}
		})
	}
	asked.Wait()
	return slices.Concat(found...)
}

// Answer answers a question with peer.WaitTag.
func (b *Barrier) Answer(ctx context.Context, _ record.Node, question []byte) ([]byte, error) {
	var req regionv1.WaitRequest
	if err := proto.Unmarshal(question, &req); err != nil {
		return nil, fmt.Errorf("wait: %w", err)
	}
	points := make([]record.Position, len(req.GetPoints()))
	for i, p := range req.GetPoints() {
		points[i] = PositionFromProto(p)
	}
	left := min(time.Duration(req.GetTimeoutMs())*time.Millisecond, time.Hour)
	lacks, err := b.waitHere(ctx, points, left)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&regionv1.WaitResponse{Reached: len(lacks) == 0, Lacks: lacks})
}

// waitHere waits up to `left` until this node has received the points, and returns
// those that it lacks or withholds.
func (b *Barrier) waitHere(
	ctx context.Context, points []record.Position, left time.Duration,
) ([]*regionv1.Lack, error) {
	wait, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	var lacks []*regionv1.Lack
	for _, p := range points {
		if b.WaitPosition(wait, p) != nil {
			lacks = append(lacks, b.newLack(p, b.missingReason(p)))
		}
	}
	if ctx.Err() != nil && len(lacks) == 0 {
		return nil, ctx.Err()
	}
	withheld, err := machinequery.Withheld(context.WithoutCancel(ctx), b.Store)
	if err != nil {
		return nil, err
	}
	for _, p := range points {
		if i := slices.IndexFunc(withheld, func(w store.Withheld) bool { return w.Point == p }); i >= 0 {
			lacks = append(lacks, b.newLack(p, "withheld: "+string(withheld[i].Reason)))
		}
	}
	return lacks, nil
}

func (b *Barrier) newLack(p record.Position, reason string) *regionv1.Lack {
	return &regionv1.Lack{Node: string(b.Self), Point: PositionToProto(p), Reason: reason}
}

// missingReason returns why a point was not received.
func (b *Barrier) missingReason(p record.Position) string {
	if b.Store.At(p.Incarnation.Node) == (record.Position{}) {
		return "unknown writer"
	}
	return "gap"
}

// PositionFromProto converts a point of the API to a position.
func PositionFromProto(p *clusterv1.Point) record.Position {
	return record.Position{
		Incarnation: record.Incarnation{Node: record.Node(p.GetNode()), Boot: p.GetBoot(), Bits: p.GetBits()},
		Sequence:    record.Sequence(p.GetVersion()),
	}
}

// PositionToProto converts a position to a point of the API.
func PositionToProto(p record.Position) *clusterv1.Point {
	return &clusterv1.Point{Node: string(p.Incarnation.Node), Boot: p.Incarnation.Boot, Bits: p.Incarnation.Bits, Version: uint64(p.Sequence)}
}

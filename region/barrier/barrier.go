//go:build ignore

package region

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/actor"
	"github.com/firebreak-dev/firebreak/region/api"
)

// WaitPosition returns once this node has received the changeset at p, or a later one
// of the same node.
func (e *engine) WaitPosition(ctx context.Context, p record.Position) error {
	return e.db.Reach(ctx, record.Received{Nodes: map[record.Node]record.Position{p.Incarnation.Node: p}})
}

// Incarnation returns the start of a node that an actor id names. If the start is
// unknown yet, Incarnation waits for it, because it may just have begun. If it is over,
// the result has no bits.
func (e *engine) Incarnation(ctx context.Context, id actor.ID) (record.Incarnation, error) {
	nodes := []record.Node{e.db.Incarnation().Node}
	for node := range e.db.Received().Nodes {
		nodes = append(nodes, node)
	}
	for _, p := range e.mesh.Peers() {
		nodes = append(nodes, p.Node)
	}
	i := slices.IndexFunc(nodes, id.IsOf)
	if i < 0 {
		return record.Incarnation{}, &actor.UnknownError{Actor: id}
	}
	w := record.Incarnation{Node: nodes[i], Boot: id.Boot()}
	if err := e.WaitPosition(ctx, record.Position{Incarnation: w}); err != nil {
		return record.Incarnation{}, err
	}
	if at := e.db.At(w.Node).Incarnation; actor.Of(at) == id {
		return at, nil
	}
	return w, nil
}

// answerMargin is the part of a deadline that is reserved for sending the answers.
const answerMargin = 200 * time.Millisecond

// Wait waits until the nodes in scope have received the points, at most until the
// deadline of ctx. It returns for each node the points that it lacks, with the reason.
func (e *engine) Wait(ctx context.Context, scope regionv1.WaitScope, points []record.Position) (*regionv1.WaitResponse, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(askTimeout)
	}
	left := time.Until(deadline)
	left -= min(answerMargin, left/4)
	var here, there []*regionv1.Lack
	var both errgroup.Group
	both.Go(func() (err error) {
		here, err = e.waitHere(ctx, points, left)
		return err
	})
	if scope == regionv1.WaitScope_WAIT_SCOPE_REGION {
		both.Go(func() error {
			there = e.waitPeers(ctx, points, left)
			return nil
		})
	}
	if err := both.Wait(); err != nil {
		return nil, err
	}
	return &regionv1.WaitResponse{Reached: len(here)+len(there) == 0, Lacks: append(here, there...)}, nil
}

// waitPeers asks every live peer in parallel to wait for the points.
func (e *engine) waitPeers(ctx context.Context, points []record.Position, left time.Duration) []*regionv1.Lack {
	req := &regionv1.WaitRequest{TimeoutMs: left.Milliseconds()}
	for _, p := range points {
		req.Points = append(req.Points, api.PositionToProto(p))
	}
	body, err := proto.Marshal(req)
	if err != nil {
		panic(err) // cannot fail: the points were decoded from a message
	}
	question := append([]byte{waitTag}, body...)
	peers := e.mesh.Peers()
	found := make([][]*regionv1.Lack, len(peers))
	var asked errgroup.Group
	for i, peer := range peers {
		if !peer.IsAlive() {
			continue
		}
		asked.Go(func() error {
			var answer regionv1.WaitResponse
			b, err := e.mesh.Ask(ctx, peer.Node, question)
			if err == nil {
				err = proto.Unmarshal(b, &answer)
			}
			found[i] = answer.GetLacks()
			if err != nil {
				found[i] = []*regionv1.Lack{{Node: string(peer.Node), Reason: fmt.Sprintf("unreachable: %v", err)}}
			}
			return nil
		})
	}
	_ = asked.Wait() // the functions return no errors
	return slices.Concat(found...)
}

// answerWait answers a question with waitTag.
func (e *engine) answerWait(ctx context.Context, question []byte) ([]byte, error) {
	var req regionv1.WaitRequest
	if err := proto.Unmarshal(question, &req); err != nil {
		return nil, fmt.Errorf("wait: %w", err)
	}
	points := make([]record.Position, len(req.GetPoints()))
	for i, p := range req.GetPoints() {
		points[i] = api.PositionFromProto(p)
	}
	left := min(time.Duration(req.GetTimeoutMs())*time.Millisecond, time.Hour)
	lacks, err := e.waitHere(ctx, points, left)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&regionv1.WaitResponse{Reached: len(lacks) == 0, Lacks: lacks})
}

// waitHere waits up to `left` until this node has received the points, and returns
// those that it lacks or withholds.
func (e *engine) waitHere(ctx context.Context, points []record.Position, left time.Duration) ([]*regionv1.Lack, error) {
	wait, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	var lacks []*regionv1.Lack
	for _, p := range points {
		if e.WaitPosition(wait, p) != nil {
			lacks = append(lacks, e.newLack(p, e.missingReason(p)))
		}
	}
	if ctx.Err() != nil && len(lacks) == 0 {
		return nil, ctx.Err()
	}
	held, err := e.withheldRecords(context.WithoutCancel(ctx))
	if err != nil {
		return nil, err
	}
	for _, p := range points {
		if i := slices.IndexFunc(held, func(w store.Withheld) bool { return w.Point == p }); i >= 0 {
			lacks = append(lacks, e.newLack(p, "withheld: "+string(held[i].Reason)))
		}
	}
	return lacks, nil
}

func (e *engine) newLack(p record.Position, reason string) *regionv1.Lack {
	return &regionv1.Lack{Node: string(e.cfg.Node), Point: api.PositionToProto(p), Reason: reason}
}

// missingReason returns why a point was not received.
func (e *engine) missingReason(p record.Position) string {
	if e.db.At(p.Incarnation.Node) == (record.Position{}) {
		return "unknown writer"
	}
	return "gap"
}

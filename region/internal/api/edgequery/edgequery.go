// Package edgequery asks the edges of a region whether they serve some machines, and how those answer, for
// `firebreak wait` and `firebreak deploy`.
//
// Each edge keeps a stream open to one node of its home. The node that is asked passes the question to its own
// edges, and over the mesh to its live peers, which ask theirs. Nothing is stored, and no router takes part.
// So the answers lack edges that are down. Only a router knows of those: see Roster.
package edgequery

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

const (
	edgeTimeout = 3 * time.Second // an edge may wait 2 s for its xDS clients
	peerTimeout = edgeTimeout + time.Second

	maxIDs   = 1000 // in a question
	maxEdges = 1000 // streams of one node, ignored edges, and edges in a list

	// maxRounds limits the calls of Ask that run at once; others wait. A peer answers only 16 questions of one
	// node at a time, and replication needs some of those.
	maxRounds = 4
)

// Relay passes questions to edges. Safe for concurrent use.
type Relay struct {
	// Set by NewRelay, then constant.
	mesh   peer.Mesh
	rounds chan struct{} // has a value for each running call of Ask

	mu    sync.Mutex
	edges []*edge // that have a stream to this node
}

// NewRelay returns a Relay without edges.
func NewRelay(mesh peer.Mesh) *Relay {
	return &Relay{mesh: mesh, rounds: make(chan struct{}, maxRounds)}
}

// Ask asks the edges at all live nodes.
func (r *Relay) Ask(ctx context.Context, req *regionv1.AskEdgesRequest) (*regionv1.AskEdgesResponse, error) {
	req, err := checked(req)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	question, err := proto.MarshalOptions{}.MarshalAppend([]byte{peer.EdgesTag}, req)
	if err != nil {
		return nil, err
	}
	select {
	case r.rounds <- struct{}{}:
		defer func() { <-r.rounds }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peers := peer.Live(r.mesh)
	replies := make([]*regionv1.AskEdgesResponse, len(peers))
	var asked sync.WaitGroup
	for i, node := range peers {
		asked.Go(func() { replies[i] = r.askPeer(ctx, node, question) })
	}
	out := r.askOwnEdges(ctx, req)
	asked.Wait()
	for _, reply := range replies {
		proto.Merge(out, reply)
	}
	return out, nil
}

func (r *Relay) askPeer(ctx context.Context, node record.Node, question []byte) *regionv1.AskEdgesResponse {
	var reply regionv1.AskEdgesResponse
	if body, err := r.mesh.Ask(ctx, node, question); err != nil || proto.Unmarshal(body, &reply) != nil {
		return &regionv1.AskEdgesResponse{SilentNodes: []string{string(node)}}
	}
	return &reply
}

// Answer answers a question with peer.EdgesTag.
func (r *Relay) Answer(ctx context.Context, _ record.Node, body []byte) ([]byte, error) {
	req := &regionv1.AskEdgesRequest{}
	err := proto.Unmarshal(body, req)
	if err == nil {
		req, err = checked(req)
	}
	if err != nil {
		return nil, fmt.Errorf("question for edges: %w", err)
	}
	return proto.Marshal(r.askOwnEdges(ctx, req))
}

func (r *Relay) askOwnEdges(ctx context.Context, req *regionv1.AskEdgesRequest) *regionv1.AskEdgesResponse {
	ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
	defer cancel()
	r.mu.Lock()
	edges := slices.Clone(r.edges)
	r.mu.Unlock()
	edges = slices.DeleteFunc(edges, func(e *edge) bool { return slices.Contains(req.GetIgnoredEdges(), e.name) })
	answers := make([]*regionv1.EdgeAnswer, len(edges))
	var asked sync.WaitGroup
	for i, e := range edges {
		asked.Go(func() { answers[i] = e.ask(ctx, req.GetQuestion()) })
	}
	asked.Wait()
	return &regionv1.AskEdgesResponse{Answers: answers}
}

// checked validates a request, and returns it without unknown fields. So its size is bounded.
func checked(req *regionv1.AskEdgesRequest) (*regionv1.AskEdgesRequest, error) {
	q := req.GetQuestion()
	if n := len(q.GetIds()); n == 0 || n > maxIDs {
		return nil, fmt.Errorf("the question names %d machines: want 1 to %d", n, maxIDs)
	}
	if n := len(req.GetIgnoredEdges()); n > maxEdges {
		return nil, fmt.Errorf("%d ignored edges are over the limit of %d", n, maxEdges)
	}
	if err := fleet.App(q.GetApp()).Check(); err != nil {
		return nil, err
	}
	if err := fleet.Worker(q.GetWorker()).Check(); err != nil {
		return nil, err
	}
	for _, id := range q.GetIds() {
		if err := fleet.MachineID(id).Check(); err != nil {
			return nil, err
		}
	}
	for _, name := range req.GetIgnoredEdges() {
		if len(name) > maxText {
			return nil, fmt.Errorf("edge %.80q: the name is over the limit of %d bytes", name, maxText)
		}
	}
	return &regionv1.AskEdgesRequest{
		Question:     &regionv1.EdgeQuestion{App: q.GetApp(), Worker: q.GetWorker(), Ids: q.GetIds(), Gone: q.GetGone(), Counts: q.GetCounts()},
		IgnoredEdges: req.GetIgnoredEdges(),
	}, nil
}

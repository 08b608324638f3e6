//go:build ignore

package region

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
)

// Nodes ask each other for their status with these questions. Routers reach only
// gateways, so a gateway asks the other nodes for them.
const (
	statusTag   byte = 0x05        // first byte
	statusShort byte = 's'         // second byte: status without the list of members
	statusWhole byte = 'w'         // second byte: the whole status
	statusAsk        = time.Second // limit for the answers of all nodes
)

// statusOf returns the status of another node.
func (e *engine) statusOf(ctx context.Context, node record.Node) (*regionv1.StatusResponse, error) {
	out, err := e.askStatus(ctx, node, statusWhole)
	switch {
	case errors.Is(err, mesh.ErrNoPeer) && !slices.ContainsFunc(e.mesh.Peers(), func(p mesh.Peer) bool { return p.Node == node }):
		return nil, status.Errorf(codes.NotFound, "region %s has no node %q", e.cfg.Region, node)
	case err != nil && ctx.Err() == nil:
		return nil, status.Errorf(codes.Unavailable, "node %s does not answer node %s: %v", node, e.cfg.Node, err)
	}
	return out, err
}

// statusOfAll returns the status of every other live node that answers within
// statusAsk.
func (e *engine) statusOfAll(ctx context.Context) []*regionv1.StatusResponse {
	ctx, cancel := context.WithTimeout(ctx, statusAsk)
	defer cancel()
	peers := slices.DeleteFunc(slices.Clone(e.mesh.Peers()), func(p mesh.Peer) bool { return !p.IsAlive() })
	out := make([]*regionv1.StatusResponse, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() { out[i], _ = e.askStatus(ctx, p.Node, statusShort) })
	}
	all.Wait()
	out = slices.DeleteFunc(out, func(s *regionv1.StatusResponse) bool { return s == nil })
	fitStatuses(out)
	return out
}

func (e *engine) askStatus(ctx context.Context, node record.Node, kind byte) (*regionv1.StatusResponse, error) {
	b, err := e.mesh.Ask(ctx, node, []byte{statusTag, kind})
	if err != nil {
		return nil, err
	}
	out := &regionv1.StatusResponse{}
	if err := proto.Unmarshal(b, out); err != nil {
		return nil, fmt.Errorf("status of %s: %w", node, err)
	}
	return out, nil
}

// answerStatus answers a question with statusTag.
func (n *Node) answerStatus(ctx context.Context, question []byte) ([]byte, error) {
	out, err := n.status(ctx)
	if err != nil {
		return nil, err
	}
	if len(question) == 0 || question[0] != statusWhole {
		out.Members = nil
	}
	return proto.Marshal(out)
}

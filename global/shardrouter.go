package global

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
)

// shardTag begins a question to a shard. It is followed by the length of the shard's name
// as one byte, the name, and the question.
const shardTag byte = 0x02

// shardRouter implements mesh.Handler. It passes frames and questions to their shard.
// Frames for a shard that is not open are dropped and counted; once the shard is open, it
// synchronizes with the peers.
type shardRouter struct {
	shards  *shards
	peers   *peers
	gossip  *facts.Peers
	metrics *metrics
}

var _ mesh.Handler = (*shardRouter)(nil)

func (s *shardRouter) shardStore(shard string) *shardStore {
	switch shard {
	case "":
		return s.shards.list
	case issuerShard:
		return s.shards.issuer
	}
	if l := s.shards.get(fleet.Region(shard)); l != nil && l.failure() == nil {
		return l.shardStore
	}
	return nil
}

// Frame implements mesh.Handler.
func (s *shardRouter) Frame(from mesh.Peer, flow mesh.Flow, frame []byte) {
	l := s.shardStore(flow.Shard)
	if l == nil {
		s.metrics.unknownShard.Inc()
		return
	}
	l.runner.Frame(from, flow.Class, frame)
}

// PeerChanged implements mesh.Handler.
func (s *shardRouter) PeerChanged(p mesh.Peer, connected bool) {
	s.peers.set(p, connected)
	s.gossip.Changed(p, connected)
}

// Answer implements mesh.Handler.
func (s *shardRouter) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	shard, question, err := splitQuestion(question)
	if err != nil {
		return nil, err
	}
	l := s.shardStore(shard)
	if l == nil {
		return nil, fmt.Errorf("database %q is not open on this global node", shard)
	}
	if len(question) == 0 || question[0] != runner.QuestionTag {
		return nil, errors.New("unknown request type")
	}
	return l.runner.Answer(ctx, from, question)
}

func joinQuestion(shard string, question []byte) []byte {
	b := append([]byte{shardTag, byte(len(shard))}, shard...)
	return append(b, question...)
}

func splitQuestion(b []byte) (shard string, question []byte, err error) {
	if len(b) < 2 || b[0] != shardTag || int(b[1]) > len(b)-2 {
		return "", nil, errors.New("the request names no database")
	}
	n := 2 + int(b[1])
	return string(b[2:n]), b[n:], nil
}

// shardMesh is the mesh for the replication of one shard.
type shardMesh struct {
	mesh.Mesh
	shard string
}

// Ask implements runner.Sender.
func (m shardMesh) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	return m.Mesh.Ask(ctx, to, joinQuestion(m.shard, question))
}

package global

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica/runner"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/facts"
)

// laneTag begins a question to a lane. It is followed by the length of the lane's name
// as one byte, the name, and the question.
const laneTag byte = 0x02

// laneRouter implements mesh.Handler. It passes frames and questions to their lane.
// Frames for a lane that is not open are dropped and counted; once the lane is open, it
// synchronizes with the peers.
type laneRouter struct {
	lanes   *lanes
	peers   *peers
	gossip  *facts.Peers
	metrics *metrics
}

var _ mesh.Handler = (*laneRouter)(nil)

func (s *laneRouter) laneStore(lane string) *laneStore {
	switch lane {
	case "":
		return s.lanes.list
	case issuerLane:
		return s.lanes.issuer
	}
	if l := s.lanes.get(fleet.Region(lane)); l != nil && l.failure() == nil {
		return l.laneStore
	}
	return nil
}

// Frame implements mesh.Handler.
func (s *laneRouter) Frame(from mesh.Peer, flow mesh.Flow, frame []byte) {
	l := s.laneStore(flow.Lane)
	if l == nil {
		s.metrics.unknownLane.Inc()
		return
	}
	l.runner.Frame(from, flow.Class, frame)
}

// PeerChanged implements mesh.Handler.
func (s *laneRouter) PeerChanged(p mesh.Peer, connected bool) {
	s.peers.set(p, connected)
	s.gossip.Changed(p, connected)
}

// Answer implements mesh.Handler.
func (s *laneRouter) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	lane, question, err := splitQuestion(question)
	if err != nil {
		return nil, err
	}
	l := s.laneStore(lane)
	if l == nil {
		return nil, fmt.Errorf("database %q is not open on this global node", lane)
	}
	if len(question) == 0 || question[0] != runner.QuestionTag {
		return nil, errors.New("unknown request type")
	}
	return l.runner.Answer(ctx, from, question)
}

func joinQuestion(lane string, question []byte) []byte {
	b := append([]byte{laneTag, byte(len(lane))}, lane...)
	return append(b, question...)
}

func splitQuestion(b []byte) (lane string, question []byte, err error) {
	if len(b) < 2 || b[0] != laneTag || int(b[1]) > len(b)-2 {
		return "", nil, errors.New("the request names no database")
	}
	n := 2 + int(b[1])
	return string(b[2:n]), b[n:], nil
}

// laneMesh is the mesh for the replication of one lane.
type laneMesh struct {
	mesh.Mesh
	lane string
}

// Ask implements runner.Sender.
func (m laneMesh) Ask(ctx context.Context, to record.Node, question []byte) ([]byte, error) {
	return m.Mesh.Ask(ctx, to, joinQuestion(m.lane, question))
}

//go:build ignore

package region

import (
	"context"
	"errors"
	"fmt"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replica/runner"
)

// meshHandler implements mesh.Handler for the node.
type meshHandler Node

func (h *meshHandler) Frame(from mesh.Peer, flow mesh.Flow, frame []byte) {
	if flow.Lane != "" {
		h.metrics.unknownLaneFrames.Inc()
		return
	}
	h.runner.Frame(from, flow.Class, frame)
}

func (h *meshHandler) PeerChanged(p mesh.Peer, connected bool) {
	h.runner.PeerChanged(p, connected)
	h.members.peerChanged(p, connected)
	h.facts.Peers.Changed(p, connected)
}

// waitTag is the first byte of the question that asks a peer to wait for changesets.
const waitTag byte = 0x02

func (h *meshHandler) Answer(ctx context.Context, from mesh.Peer, question []byte) ([]byte, error) {
	if len(question) == 0 {
		return nil, errors.New("empty question")
	}
	switch question[0] {
	case runner.QuestionTag:
		return h.runner.Answer(ctx, from, question)
	case waitTag:
		return h.answerWait(ctx, question[1:])
	case connectedTag:
		return (*Node)(h).answerConnected(record.Node(question[1:])), nil
	case runsTag:
		return h.handovers.answerRuns(ctx, from.Node, question[1:])
	case clockTag:
		return h.answerTime()
	case statusTag:
		return (*Node)(h).answerStatus(ctx, question[1:])
	}
	return nil, fmt.Errorf("unknown question %#x", question[0])
}

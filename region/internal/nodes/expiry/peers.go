package expiry

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// maxAsked limits the hosts in one question, so that the answer fits into a frame.
const maxAsked = 4096

// askPeer asks a random peer about the absent hosts that are not retired here.
func (t *Tracker) askPeer(ctx context.Context) {
	t.mu.Lock()
	names := slices.DeleteFunc(t.core.Absent(), t.core.Retired)
	t.mu.Unlock()
	if len(names) == 0 {
		return
	}
	peers := peer.Live(t.cfg.Mesh)
	if len(peers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peer.AskTimeout)
	defer cancel()
	question, _ := json.Marshal(names[:min(len(names), maxAsked)]) // it has only strings
	answer, err := t.cfg.Mesh.Ask(ctx, peers[rand.N(len(peers))], append([]byte{peer.SilenceTag}, question...))
	if err != nil {
		return // the next question goes to another peer
	}
	theirs, _ := decodeSilences(answer) // an invalid answer has no counts
	t.mu.Lock()
	defer t.mu.Unlock()
	t.core.Adopt(theirs)
}

// AnswerSilence answers a question with peer.SilenceTag. The question is a JSON list of names, and the
// answer an object with the Silence of each absent one.
func (t *Tracker) AnswerSilence(_ context.Context, _ record.Node, question []byte) ([]byte, error) {
	var names []record.Node
	if err := json.Unmarshal(question, &names); err != nil {
		return nil, fmt.Errorf("decode the names of hosts: %w", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return json.Marshal(t.core.Silences(names))
}

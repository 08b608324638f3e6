package peer_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

func TestAQuestionGoesToTheAnswerOfItsTag(t *testing.T) {
	echo := func(_ context.Context, from record.Node, body []byte) ([]byte, error) {
		return fmt.Appendf(nil, "%s asks %s", from, body), nil
	}
	h := peer.NewHandler(peer.HandlerConfig{Answers: map[byte]peer.Answer{peer.ClockTag: echo}})
	for question, want := range map[string]string{
		"\x03when": "w2 asks when", "\x7fwhat": "unknown request type 0x7f", "": "empty request from a peer",
	} {
		got, err := h.Answer(t.Context(), mesh.Peer{Node: "w2"}, []byte(question))
		if err != nil {
			got = []byte(err.Error())
		}
		if string(got) != want {
			t.Errorf("%q: got %q, want %q", question, got, want)
		}
	}
}

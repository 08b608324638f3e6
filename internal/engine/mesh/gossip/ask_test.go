package gossip

import (
	"context"
	"testing"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

// Questions reuse a stream. If the peer has closed it meanwhile,
// the question is sent again on a new stream.
func TestAskKeepsItsStream(t *testing.T) {
	l := newLab(t)
	b := &Node{Name: "b", OnAnswer: func(_ context.Context, _ mesh.Peer, q []byte) ([]byte, error) { return q, nil }}
	a := &Node{Name: "a"}
	ma := l.open(t, l.config(t, "a", 10, 1))
	a.Start(t, ma)
	b.Start(t, l.open(t, l.config(t, "b", 20, 2)))
	Meet(t, a, b)
	ask := func() *askStream {
		t.Helper()
		if got, err := ma.Ask(t.Context(), "b", []byte("why")); err != nil || string(got) != "why" {
			t.Fatalf("answer %q, %v", got, err)
		}
		kept := ma.peers.linkOf("b").idleStreams
		s := <-kept
		kept <- s
		return s
	}
	first := ask()
	if ask() != first {
		t.Error("the second question went on another stream")
	}
	abort(first.stream)
	if ask() == first {
		t.Error("a stream that is over was kept")
	}
}

package gossip

import (
	"testing"

	quicgo "github.com/quic-go/quic-go"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
)

func TestCloseTellsHowANodeLeftIfItsAnnouncementIsLost(t *testing.T) {
	for _, want := range []mesh.State{mesh.Restarting, mesh.Draining} {
		about := nodeInfo{node: "b", incarnation: incarnation{boot: 1}}
		b := newLocalNode(cluster{}, about)
		b.leaveAs.Store(int32(want))
		l := &link{node: "b"}
		l.info.Store(&about)
		a := newPeerTable("a", tuning{})
		if _, err := a.install(l); err != nil {
			t.Fatal(err)
		}
		a.remove(l, &quicgo.ApplicationError{Remote: true, ErrorCode: closeLeaving, ErrorMessage: b.leaveReason()})
		if got := a.all()[0].State; got != want {
			t.Errorf("a node that left as %v is seen as %v", want, got)
		}
	}
}

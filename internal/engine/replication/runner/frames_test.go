package runner_test

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/lab/memstore"
)

// deaf is a mesh that sends nothing, and remembers whom it was told to drop.
type deaf struct{ dropped []record.Node }

func (*deaf) Send(record.Node, mesh.Flow, []byte) error { return nil }
func (*deaf) Ask(context.Context, record.Node, []byte) ([]byte, error) {
	return nil, mesh.ErrNoPeer
}
func (d *deaf) Drop(peer record.Node, _ string) { d.dropped = append(d.dropped, peer) }

// After ten malformed frames, or pushes of another node's changesets, the peer's
// connection is closed with the reason.
func TestPeersThatGoOnBreakingTheProtocolAreDropped(t *testing.T) {
	others := record.Changeset{Incarnation: record.Incarnation{Node: "z", Boot: 1}, Sequence: 1}
	for name, x := range map[string]struct {
		frame   []byte
		dropped bool
	}{
		"malformed frames": {[]byte{2, 1}, true},
		"pushes of others": {replication.NewPush(others), true},
		"unknown kinds":    {[]byte{0xee}, false},
		"evictions":        {replication.NewPush(record.Changeset{Incarnation: record.Incarnation{Node: "z", Boot: uint64(time.Now().Unix())}}), false},
	} {
		db, err := memstore.Open(memstore.Config{Fleet: "f", Cluster: "region/x", Node: "a", Tables: tables()})
		if err != nil {
			t.Fatal(err)
		}
		d := &deaf{}
		r, err := runner.New(runner.Config{Node: "a", Store: db, Mesh: d})
		if err != nil {
			t.Fatal(err)
		}
		b := mesh.Peer{Node: "b", Boot: 1, State: mesh.Alive}
		r.PeerChanged(b, true)
		for range 100 {
			r.Frame(b, mesh.Push, x.frame)
		}
		if dropped := len(d.dropped) == 1 && d.dropped[0] == "b"; dropped != x.dropped || len(d.dropped) > 1 {
			t.Errorf("%s: dropped %v", name, d.dropped)
		}
	}
}

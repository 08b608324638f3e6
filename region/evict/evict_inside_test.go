package evict

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/serve/adminport"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
	"github.com/firebreak-dev/firebreak/region/table"
)

// A peer that has just died does not answer until the timeout.
func TestASilentPeerHidesNoneThatIsConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		by := connectedWith(t.Context(), []record.Node{"w1", "w2", "w3"}, func(ctx context.Context, p record.Node) ([]byte, error) {
			switch p {
			case "w1":
				<-ctx.Done()
			case "w2":
				return []byte{0}, ctx.Err()
			}
			return []byte{1}, ctx.Err()
		})
		if by != "w3" {
			t.Errorf("connected: %q", by)
		}
	})
}

// If an eviction fails before its row is written, the next attempt completes it.
// Further attempts find no worker.
func TestAnEvictionThatFailedHalfWayIsTriedAgain(t *testing.T) {
	db, err := sqlite.Open(t.Context(), sqlite.Config{Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: table.All(), Durability: sqlite.OS})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	e := Evictor{Region: "iad", Self: "w1", Store: db, OwnedRows: db.OwnedRows}
	if _, err := db.Evict(t.Context(), "w3", record.Position{}); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		node record.Node
		want error
	}{{"w9", adminport.ErrNoWorker}, {"w3", nil}, {"w3", adminport.ErrNoWorker}} {
		at := record.Position{Incarnation: db.At("w3").Incarnation}
		at.Incarnation.Node = x.node
		if _, _, err := e.finishEviction(t.Context(), x.node, at, "ann"); !errors.Is(err, x.want) {
			t.Errorf("%s: %v, want %v", x.node, err, x.want)
		}
	}
}

// lagging is a store that gets a worker's last writes only when it waits for them.
type lagging struct {
	store.Store
	reached bool
}

func (l *lagging) Reach(context.Context, record.Received) error {
	l.reached = true
	return nil
}

type noPeers struct{ peer.Mesh }

func (noPeers) Peers() []mesh.Peer { return nil }

func TestRowsThatOnlyPeersHaveAreCountedToo(t *testing.T) {
	db, err := sqlite.Open(t.Context(), sqlite.Config{Path: filepath.Join(t.TempDir(), "node.db"), Fleet: "acme", Cluster: "region/iad", Node: "w1", Tables: table.All(), Durability: sqlite.OS})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	behind := &lagging{Store: db}
	last := record.Position{Incarnation: record.Incarnation{Node: "w3", Boot: 1}, Sequence: 1}
	e := Evictor{
		Region: "iad", Self: "w1", Store: behind, Mesh: noPeers{}, Logger: slog.New(slog.DiscardHandler),
		Workers:         func() []table.Worker { return nil },
		InheritDestroys: func(context.Context, fleet.Worker) error { return nil },
		Survey: func(context.Context, []record.Node) []runner.Report {
			var r runner.Report
			r.Have.Nodes = map[record.Node]record.Position{"w3": last}
			return []runner.Report{r}
		},
		OwnedRows: func(context.Context, record.Node) (string, error) {
			if !behind.reached {
				return "", nil
			}
			return "1 in volumes", nil
		},
	}
	if _, _, err := e.Evict(t.Context(), "w3", "ann", false); !errors.Is(err, adminport.ErrInUse) || db.At("w3").Evicted() {
		t.Errorf("the eviction was not refused: %v", err)
	}
}

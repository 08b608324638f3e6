package global

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firebreak-dev/firebreak/global/issuer"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/replication/runner"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/serve/watchdog"
)

var errNoSuchShard = errors.New("no such shard")

// peersWithoutIssuer refuse every message of the issuer's shard.
type peersWithoutIssuer struct{}

func (peersWithoutIssuer) Send(record.Node, mesh.Flow, []byte) error { return errNoSuchShard }

func (peersWithoutIssuer) Ask(context.Context, record.Node, []byte) ([]byte, error) {
	return nil, errNoSuchShard
}

func TestTheIssuerWaitsForALivePeer(t *testing.T) {
	n := &Node{cfg: Config{Fleet: "test", Node: "g1", Data: t.TempDir()}.withDefaults(), watchdog: watchdog.New(watchdog.Config{})}
	if err := os.MkdirAll(filepath.Dir(n.dbPath(issuerShard)), 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := n.openStore(t.Context(), issuerShard, issuerTables())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	r, err := runner.New(runner.Config{Node: "g1", Shard: issuerShard, Store: db, Mesh: peersWithoutIssuer{}})
	if err != nil {
		t.Fatal(err)
	}
	shard := newShardStore(issuerShard, db, r, nil, nil, n.cfg.Logger)
	shard.onBatch = func() {}
	peers := []mesh.Peer{{Node: "g2", State: mesh.Alive}}
	gate := servingGate{shards: &shards{issuer: shard}, members: func() []mesh.Peer { return peers }}
	if err := gate.issuerCaughtUp(t.Context()); !errors.Is(err, errNoSuchShard) {
		t.Errorf("got %v, want the peer's refusal", err)
	}
}

func TestTheDeletionOfAnIssuersRowIsAppliedAtOnceAndFromTheFeed(t *testing.T) {
	n := &Node{cfg: Config{Fleet: "test", Node: "g1", Data: t.TempDir()}.withDefaults(), watchdog: watchdog.New(watchdog.Config{})}
	if err := os.MkdirAll(filepath.Dir(n.dbPath(issuerShard)), 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := n.openStore(t.Context(), issuerShard, issuerTables())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	deleted := ""
	shard := newShardStore(issuerShard, db, nil, nil, nil, n.cfg.Logger)
	shard.onBatch = func() {}
	shard.onRow = func(string, store.Row, record.Rank) error { return nil }
	shard.onDelete = func(key []record.Value) error {
		deleted += key[1].Data
		return nil
	}
	errPut := putIssuerRows(t.Context(), shard, []issuer.Row{{Kind: "member", Key: "a"}})
	from, errLoad := shard.load(t.Context())
	errDelete := putIssuerRows(t.Context(), shard, []issuer.Row{
		{Kind: "member", Key: "a", Deleted: true}, {Kind: "member", Key: "b", Deleted: true},
	})
	if err := errors.Join(errPut, errLoad, errDelete); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	shard.onBatch = cancel
	if err := shard.followFeed(ctx, from); deleted != "aba" {
		t.Errorf("deleted %q, want a and b at once, and a from the feed (%v)", deleted, err)
	}
}

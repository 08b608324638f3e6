package region

import (
	"context"
	"path"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/region/internal/database/recovery"
	"github.com/firebreak-dev/firebreak/region/internal/database/tablerestore"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/peer"
)

// readMarker reads the record of the node's last start. The copy in the data directory outlasts a
// damaged database, also where the other cannot be written.
func (c Config) readMarker() *recovery.Marker {
	var paths []string
	if c.Marker != "" {
		paths = []string{filepath.Join(c.Data, "started.json"), c.Marker}
	}
	return recovery.ReadMarker(path.Join(c.Fleet, c.cluster(), string(c.Node)), c.Generation, paths...)
}

// openRecovery creates the part that notices lost data. A node without seeds then begins to write,
// unless it has lost some.
func (n *Node) openRecovery(ctx context.Context, marker *recovery.Marker) error {
	cfg := n.cfg
	n.recovery = recovery.Open(ctx, recovery.Config{
		Fleet: cfg.Fleet, Cluster: cfg.cluster(), Region: cfg.Region, Node: record.Node(cfg.Node), Generation: n.generation,
		DB: n.db, Data: cfg.Data, Marker: marker, Storage: cfg.CheckpointDir, Peers: n.receivedByPeers,
		Machines:   func() int { return n.hub.ClaimsOf(cfg.Node) },
		OnHeld:     func() { n.reconciliation.NoteRestore() },
		OnRestored: func() { n.reconciliation.NoteForeignChange() },
		OnMerge:    func(has record.Received) { n.expiry.Restoring(has) },
		BeginAlone: n.goOnAlone,
		Logger:     n.log,
	})
	n.beganAlone = len(cfg.Seeds) == 0 && !n.recovery.Waits()
	if !n.beganAlone {
		return nil
	}
	return n.db.Begin(ctx, record.Position{})
}

func (n *Node) openTableRestorer() (err error) {
	n.tableRestorer, err = tablerestore.Open(tablerestore.Config{
		Fleet: n.cfg.Fleet, Cluster: n.cfg.cluster(), Node: record.Node(n.cfg.Node),
		DB: n.db, Path: n.cfg.dbPath(), Storage: n.cfg.CheckpointDir,
		CatchUp: func(ctx context.Context) error {
			_, err := n.readiness.CatchUp(ctx, peer.Live(n.mesh))
			return err
		},
		Checkpointed: func() time.Time { return n.checkpoints.Status().Complete },
		DataLost:     n.recovery.DataMissing,
	})
	return err
}

// isBlank reports whether the database has no write of any node.
func (n *Node) isBlank() bool {
	has := n.db.Received()
	for _, at := range has.Nodes {
		if at != (record.Position{}) {
			return false
		}
	}
	return len(has.Shared) == 0
}

func (n *Node) receivedByPeers(ctx context.Context) (all []record.Received) {
	for _, report := range n.peers.Survey(ctx, peer.Live(n.mesh)) {
		if report.Err == nil {
			all = append(all, report.Have)
		}
	}
	return all
}

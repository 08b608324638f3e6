package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	"github.com/firebreak-dev/firebreak/internal/fleet/trait"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/table"
)

// Marker is the record of a node's last start. It is constant after ReadMarker.
type Marker struct {
	paths      []string
	node       string
	configured string
	last       markerFile // zero if there is none
}

// markerFile is the content of a marker, as JSON.
type markerFile struct {
	Node       string `json:"node"`       // FLEET/CLUSTER/NAME
	Generation string `json:"generation"` // in which it ran
	Configured string `json:"configured"` // generation in its configuration file
	HasData    bool   `json:"has_data"`
}

const maxMarker = 4 << 10 // bytes

// ReadMarker reads the first of paths that has a marker of this node. The Guard writes all that it can.
func ReadMarker(node string, configured gossip.Generation, paths ...string) *Marker {
	m := &Marker{paths: paths, node: node, configured: configured.String()}
	for _, path := range paths {
		var f markerFile
		if b, err := statefile.Read(path, maxMarker); err == nil && json.Unmarshal(b, &f) == nil && f.Node == node {
			m.last = f
			break
		}
	}
	return m
}

// Reseeded returns the generation of the node's last start, if the configuration file still has the one
// from before a reseed. Otherwise it returns zero.
func (m *Marker) Reseeded() gossip.Generation {
	ran, _ := gossip.ParseGeneration(m.last.Generation) // zero without a marker
	configured, _ := gossip.ParseGeneration(m.configured)
	if m.last.Configured != m.configured || ran.Number <= configured.Number {
		return gossip.Generation{}
	}
	return ran
}

func (m *Marker) hadData(g gossip.Generation) bool {
	return m.last.HasData && m.last.Generation == g.String()
}

func (m *Marker) write(g gossip.Generation, hasData bool) error {
	b, err := json.Marshal(markerFile{Node: m.node, Generation: g.String(), Configured: m.configured, HasData: hasData})
	for _, path := range m.paths {
		err = errors.Join(err, renameio.WriteFile(path, b, 0o600))
	}
	return err
}

// keepMarker writes the marker when the node begins to write, and again when it first has data that
// nobody would send again. Looking for such data takes at most a hundredth of the time.
func (g *Guard) keepMarker(ctx context.Context) error {
	db := g.cfg.DB
	if db.Begun(ctx) != nil {
		return nil
	}
	for counted := -1; ; {
		began := time.Now()
		hasData := hasTables(db)
		machines := g.cfg.Machines()
		if !hasData && machines != counted {
			has, err := hasOwnRows(ctx, db, g.cfg.Node)
			hasData = has || err != nil && ctx.Err() == nil
		}
		pause := max(time.Second, 100*time.Since(began))
		if (hasData || counted < 0) && ctx.Err() == nil {
			if err := g.cfg.Marker.write(g.cfg.Generation, hasData); err != nil {
				g.cfg.Logger.Info("cannot record this start, so only a checkpoint can reveal a lost data directory", "err", err)
			}
		}
		counted = machines
		if hasData || backoff.Wait(ctx, pause) != nil {
			return nil
		}
	}
}

func hasTables(db *sqlite.DB) bool { return slices.ContainsFunc(db.Tables(), table.IsUsers) }

// hasOwnRows reports whether a node owns a row of a user's table, or a machine that no source lists.
func hasOwnRows(ctx context.Context, db *sqlite.DB, node record.Node) (bool, error) {
	snap, err := db.Snapshot(ctx)
	if err != nil {
		return false, err
	}
	defer snap.Close()
	for _, t := range snap.Tables() {
		if t.Kind != record.Owned || t.Name != table.Machines && !table.IsUsers(t) {
			continue
		}
		err := snap.Scan(t.Name, store.Row{record.Of(string(node))}, func(row store.Row, _ record.Position, _ int64) error {
			if t.Name == table.Machines && !isUnsourced(row) {
				return nil
			}
			return io.EOF
		})
		if errors.Is(err, io.EOF) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}

func isUnsourced(machine store.Row) bool {
	c, err := table.ClaimOf("", machine)
	return err == nil && c.IsClaim() && trait.Of(table.MetadataOf(machine)).Source == ""
}

package recovery

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/mesh/gossip"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
	"github.com/firebreak-dev/firebreak/internal/engine/store/sqlite"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/table"
)

// scratchDir is the folder of the data directory in which a checkpoint is opened.
const scratchDir = "restoring"

// checkpoint is a restored database.
type checkpoint struct {
	db         *sqlite.DB
	generation gossip.Generation
}

// list returns a storage, and the starts of a node that have checkpoints there, the newest first.
// An empty node means all nodes. The running process is left out.
func (g *Guard) list(ctx context.Context, address string, node record.Node) (storage.Storage, []record.Incarnation, error) {
	in, err := storage.OpenText(address)
	if err != nil {
		return nil, nil, err
	}
	var starts []record.Incarnation
	done := make(chan error, 1)
	go func() { // a network file system may hang, and ignores ctx
		var err error
		starts, err = chain.Incarnations(ctx, in, node)
		done <- err
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	starts = slices.DeleteFunc(starts, func(w record.Incarnation) bool { return w == g.cfg.DB.Incarnation() })
	slices.SortStableFunc(starts, func(a, b record.Incarnation) int { return cmp.Compare(b.Boot, a.Boot) })
	return in, starts, err
}

// withNewest calls use with the newest sound checkpoint among the starts of one node. It does not if
// there is none, or if that checkpoint is of another fleet or region.
func (g *Guard) withNewest(
	ctx context.Context, in storage.Storage, starts []record.Incarnation, use func(checkpoint) error,
) (_ *regionv1.MergedCheckpoint, err error) {
	select {
	case g.scratch <- struct{}{}:
		defer func() { <-g.scratch }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	dir := filepath.Join(g.cfg.Data, scratchDir)
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	path := filepath.Join(dir, "node.db")
	found := &regionv1.MergedCheckpoint{Node: string(starts[0].Node)}
	for _, start := range starts {
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			return nil, err
		}
		moment, damage, err := download(ctx, in, start, path)
		if err != nil {
			return nil, err
		}
		found.Damage = cmp.Or(found.Damage, damage)
		if moment.IsZero() {
			continue
		}
		c, err := g.openCheckpoint(ctx, path, start.Node)
		switch {
		case errors.Is(err, sqlite.ErrDamaged):
			found.Damage = cmp.Or(found.Damage, in.Path(chain.Folder(start))+" holds a damaged database")
			continue
		case errors.Is(err, sqlite.ErrForeign):
			return found, nil
		case err != nil:
			return nil, err
		}
		found.MomentUnixMs = moment.UnixMilli()
		return found, errors.Join(use(c), c.db.Close())
	}
	return found, nil
}

// download restores the latest moment of a chain that is not damaged. The moment is zero if there is none.
func download(ctx context.Context, in storage.Storage, start record.Incarnation, to string) (moment time.Time, damage string, _ error) {
	files, err := chain.Open(ctx, in, chain.Folder(start))
	if err != nil || files.Empty() {
		return time.Time{}, "", err
	}
	for at := (time.Time{}); ; {
		moment, err := files.Restore(ctx, at, to, nil)
		broken, ok := errors.AsType[*chain.NotRestorableError](err)
		if !ok {
			return moment, damage, err
		}
		damage = cmp.Or(damage, broken.Why)
		if broken.Last.IsZero() || broken.Last.Equal(at) {
			return time.Time{}, damage, nil
		}
		at = broken.Last
	}
}

func (g *Guard) openCheckpoint(ctx context.Context, path string, node record.Node) (checkpoint, error) {
	db, err := sqlite.Open(ctx, sqlite.Config{
		Path: path, Fleet: g.cfg.Fleet, Cluster: g.cfg.Cluster, Node: node,
		Definitions: true, Tables: table.All(), Views: table.Views(),
		Peers: true, // so that it never writes
	})
	if err != nil {
		return checkpoint{}, err
	}
	c := checkpoint{db: db, generation: g.cfg.Generation} // early releases stored none
	text, err := db.Generation()
	if text != "" {
		c.generation, err = gossip.ParseGeneration(text)
	}
	if err != nil {
		return checkpoint{}, errors.Join(err, db.Close())
	}
	return c, nil
}

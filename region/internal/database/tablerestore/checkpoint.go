package tablerestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/retention"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const tryElsewhere = "Another node of the region may have the checkpoint: run the command there"

// found is a chain that has a checkpoint of the requested time.
type found struct {
	node  record.Node
	files *chain.Chain
	size  int64 // of the database, in bytes
}

// downloaded describes the checkpoint in the scratch file.
type downloaded struct {
	node   record.Node // that made it
	moment time.Time
	merged bool // the next checkpoints were merged into one
}

// download writes the last checkpoint at or before a time to the scratch file.
func (r *Restorer) download(ctx context.Context, from string, at time.Time) (downloaded, error) {
	address := cmp.Or(from, r.cfg.Storage)
	if address == "" {
		return downloaded{}, notFound("node %s writes no checkpoints, because its configuration has no checkpoint.dir. %s, "+
			"or name their location with --from", r.cfg.Node, tryElsewhere)
	}
	in, err := storage.OpenText(address)
	if err != nil {
		return downloaded{}, err
	}
	c, err := r.find(ctx, in, at)
	if err != nil {
		return downloaded{}, err
	}
	if err := r.checkRoom(c.size); err != nil {
		return downloaded{}, err
	}
	moment, err := c.files.Restore(ctx, at, r.scratch, nil)
	if err != nil {
		return downloaded{}, fmt.Errorf("read the checkpoint of %s: %w", c.node, err)
	}
	return downloaded{c.node, moment, c.files.MergedAfter(moment)}, nil
}

// find returns a chain that covers a time. It prefers this node's own: a shared storage also has those of
// other nodes, which matter if this one was down then, or is new.
func (r *Restorer) find(ctx context.Context, in storage.Storage, at time.Time) (found, error) {
	starts, err := chain.Incarnations(ctx, in, "")
	if err != nil {
		return found{}, err
	}
	slices.SortStableFunc(starts, func(a, b record.Incarnation) int {
		return cmp.Or(cmp.Compare(r.rank(a), r.rank(b)), cmp.Compare(b.Boot, a.Boot))
	})
	var earliest time.Time
	var nearest *chain.NotRestorableError // of the chain that gets closest to the time
	for _, start := range starts {
		files, err := chain.Open(ctx, in, chain.Folder(start))
		if err != nil {
			return found{}, err
		}
		first := files.EarliestTime()
		if first.IsZero() {
			continue
		}
		if first.After(at) {
			if earliest.IsZero() || first.Before(earliest) {
				earliest = first
			}
			continue
		}
		size, err := files.Size(ctx, at)
		gap, ok := errors.AsType[*chain.NotRestorableError](err)
		if !ok {
			return found{start.Node, files, size}, err
		}
		if nearest == nil || gap.Last.After(nearest.Last) {
			nearest = gap
		}
	}
	switch {
	case nearest != nil:
		return found{}, notFound("%w. %s", nearest, tryElsewhere)
	case !earliest.IsZero():
		return found{}, notFound("no checkpoint is as old as %s: the earliest in %s is from %s. %s",
			chain.FormatTime(at), in.Path(""), chain.FormatTime(earliest), tryElsewhere)
	}
	return found{}, notFound("%s has no checkpoints. %s", in.Path(""), tryElsewhere)
}

// rank puts this node's starts before the others.
func (r *Restorer) rank(start record.Incarnation) int {
	if start.Node == r.cfg.Node {
		return 0
	}
	return 1
}

// checkRoom returns an error unless the disk can take some bytes, and leave room for the node.
func (r *Restorer) checkRoom(bytes int64) error {
	space := r.cfg.Space(r.cfg.Path)
	if lacks := bytes - (retention.Budget{Disk: space.Size, Free: space.Free}).Scratch(); lacks > 0 {
		return fmt.Errorf("the disk of node %s has %d MB free, but the restore needs %d MB: free some space, or use another node",
			r.cfg.Node, space.Free/1e6, (space.Free+lacks)/1e6+1)
	}
	return nil
}

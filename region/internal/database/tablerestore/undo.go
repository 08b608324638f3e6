package tablerestore

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/chain"
	"github.com/firebreak-dev/firebreak/internal/engine/checkpoint/storage"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// maxUndoWait is how long a restore waits for the checkpoint that can undo it.
const maxUndoWait = 15 * time.Second

// awaitUndo waits until a checkpoint of this node has all writes so far, and returns its time in Unix
// milliseconds. It returns zero if none comes: failing checkpoints must not prevent a repair.
func (r *Restorer) awaitUndo(ctx context.Context) int64 {
	if r.cfg.Storage == "" {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, maxUndoWait)
	defer cancel()
	for start := time.Now(); !r.cfg.Checkpointed().After(start); {
		if backoff.Wait(ctx, 50*time.Millisecond) != nil {
			return 0
		}
	}
	in, err := storage.OpenText(r.cfg.Storage)
	if err != nil {
		return 0
	}
	files, err := chain.Open(ctx, in, chain.Folder(r.cfg.DB.Incarnation()))
	if err != nil {
		return 0
	}
	if _, last := files.Span(); !last.IsZero() {
		return last.UnixMilli()
	}
	return 0
}

package watch

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

// savePause is the shortest time between two writes of Config.DisplacedFile.
const savePause = time.Second

// readDisplaced returns what the last process has saved. Without it, the index still finds each
// displacement whose cause has not ended.
func (h *Hub) readDisplaced() (saved []machineindex.Displacement) {
	data, err := os.ReadFile(h.cfg.DisplacedFile)
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	isInvalid := func(d machineindex.Displacement) bool { return d.By.ID == "" || d.Machine.Worker == h.cfg.Worker }
	if err == nil && slices.ContainsFunc(saved, isInvalid) {
		err = errors.New("an entry is incomplete, or displaces a machine of this worker")
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.cfg.Logger.Warn("cannot read which machines were displaced; the next change replaces the file", "file", h.cfg.DisplacedFile, "err", err)
		return nil
	}
	return saved
}

// SaveDisplaced keeps Config.DisplacedFile up to date until ctx ends, and repeats a write that fails.
// Call it once the hub is ready.
func (h *Hub) SaveDisplaced(ctx context.Context) error {
	saved := h.restored
	warned := false // since the last write that succeeded
	for ended := false; !ended; {
		changed := h.displacedChanged.Wait()
		ended = ctx.Err() != nil
		h.mu.Lock()
		now := h.machineIndex.Displacements()
		h.mu.Unlock()
		if !slices.Equal(now, saved) {
			data, _ := json.Marshal(now) // strings always marshal
			err := renameio.WriteFile(h.cfg.DisplacedFile, data, 0o600)
			if err == nil {
				saved = now
			} else if !warned {
				h.cfg.Logger.Warn("cannot save which machines are displaced", "err", err)
			}
			warned = err != nil
		}
		_ = backoff.Wait(ctx, savePause) // the next round notices the end of ctx
		if !slices.Equal(now, saved) {
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

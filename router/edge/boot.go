package edge

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/system/boot"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/router/edge/backend"
)

const freshEvery = 100 * time.Millisecond

// bootFile has a boot id. A partial one equals no boot's id, so its write need not be atomic.
const bootFile = "rendered-boot"

// RenderedBoot returns the id of the last boot in which the edge with a data directory has rendered fresh
// state, or "". The unit firebreak-edge-boot holds the proxy back until that is the current boot.
func RenderedBoot(data string) string {
	id, _ := os.ReadFile(filepath.Join(data, bootFile))
	return string(id)
}

// hasRebooted reports whether the edge last rendered its files in an earlier boot of its host.
func (e *Edge) hasRebooted() bool {
	if e.cfg.Data == "" {
		return false
	}
	last := RenderedBoot(e.cfg.Data)
	return last != "" && last != boot.ID()
}

// markBoot lets the proxy start once its files have fresh state. It returns nil.
func (e *Edge) markBoot(ctx context.Context) error {
	if e.cfg.Data == "" || len(e.cfg.Templates) == 0 {
		return nil
	}
	e.awaitFresh(ctx)
	if e.templates.Written(ctx) != nil {
		return nil
	}
	if err := os.WriteFile(filepath.Join(e.cfg.Data, bootFile), []byte(boot.ID()), 0o600); err != nil {
		e.cfg.Logger.Warn("cannot record this boot, so the proxy may start late or with old addresses", "err", err)
	}
	return nil
}

// awaitFresh returns once isFresh has held twice in a row, because a node's lists follow its first answer.
// A lost region could prolong that for ever, so it waits for patience.Start at most.
func (e *Edge) awaitFresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience.Start)
	defer cancel()
	for {
		wasFresh := e.isFresh()
		if backoff.Wait(ctx, freshEvery) != nil || wasFresh && e.isFresh() {
			return
		}
	}
}

// isFresh reports whether a router or a node of the home has replaced the state of the last-good file.
func (e *Edge) isFresh() bool {
	if backend.Ready(e.catalog, false, e.awaitedApps()...) != nil {
		return false
	}
	return e.catalog.Direct() || !slices.ContainsFunc(e.catalog.Apps(), func(app string) bool {
		view, _ := e.catalog.Lookup(app)
		return view.Age > 0
	})
}

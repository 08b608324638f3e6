package template

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/backend"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// AliveWithin is the catalog.Config.AliveWithin that suits Alive: it leaves 3 s for the check
// and the reload.
const AliveWithin = maxDelay + 3*time.Second

// Alive suits catalog.Config.Alive. It returns once every template has dealt with the changes
// that the catalog shows now. It fails while the last rendering, check or reload of a template
// has failed, whatever the cause: so a router can tell a broken proxy from a bad change.
//
// It waits for the first rendering, or a restart would let a held change through. It never waits
// for an answer that a template lacks: the router may send that only after Alive has returned.
func (r *Renderer) Alive(ctx context.Context) error {
	if r.catalog == nil {
		return nil
	}
	installed := progress.Installed(r.catalog)
	for _, j := range r.jobs {
		if _, err := j.done.Wait(ctx, installed); err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(j.file.To), err) // the router gets only the start of the text
		}
	}
	return nil
}

// markDone tells Alive that the changes up to the job's cursor are dealt with.
func (j *job) markDone() {
	if waits(j.err) {
		j.done.Set(j.cursor, nil)
	} else {
		j.done.Set(j.cursor, j.err)
	}
}

// waitsForFirstAnswers reports whether the first file still lacks what its last rendering
// lacked. Then there is nothing to try on the proxy.
func (j *job) waitsForFirstAnswers() bool {
	if j.inputs.complete {
		return false
	}
	if wait, ok := errors.AsType[*backend.WaitError](j.err); ok {
		return backend.Ready(j.cfg.Catalog, !j.cfg.Partial, wait.App) != nil
	}
	return waits(j.err)
}

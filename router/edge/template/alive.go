package template

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

// AliveWithin is the catalog.Config.AliveWithin that suits Alive: it leaves 3 s for the check
// and the reload.
const AliveWithin = maxDelay + 3*time.Second

// Alive suits catalog.Config.Alive. It returns once every template has dealt with the changes
// that the catalog shows now. It fails while the last rendering, check or reload of a template
// has failed, whatever the cause: so a router can tell a broken proxy from a bad change.
//
// It does not wait for Run to begin, nor for an answer that a template lacks. The router may
// send that answer only after this one.
func (r *Renderer) Alive(ctx context.Context) error {
	if r.catalog == nil || !r.running.Load() {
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

// waitsForFirstAnswers reports whether no rendering has had all its answers yet.
func (j *job) waitsForFirstAnswers() bool { return waits(j.err) && !j.inputs.complete }

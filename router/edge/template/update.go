package template

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
)

// update renders the templates and installs their texts. It returns the result of each target.
func (j *job) update(ctx context.Context, now time.Time) []error {
	defer j.pruneAttachments(now)
	seen := j.newSnapshot()
	j.holdBackBurst(seen, now)
	templates := j.templateFingerprints()
	j.retryParts(ctx, seen, now)
	changes, errs := j.render(ctx, seen)
	rendered := errors.Join(errs...) == nil
	refusal := j.install(ctx, changes, errs, now)
	if failure := errors.Join(errs...); failure != nil && !waits(failure) {
		j.searchReloads = rendered && refusal == nil
		if j.searchParts(ctx, seen, failure, templates, now) {
			changes, errs = j.render(ctx, seen)
			refusal = j.install(ctx, changes, errs, now)
		}
		j.searchReloads = false
	}
	if j.checkFails && errors.Join(errs...) == nil && len(needed(changes)) == 0 {
		// The catalog withholds the change, or it has ended. If the old files fail too, the proxy is at fault, and not that change.
		refusal = j.files.check(ctx)
		errs[0] = refusal
	}
	j.checkFails = refusal != nil
	checked := j.files.reloads() || !j.postponed // without a reload, the write and its check are postponed
	if errors.Join(errs...) == nil && checked {
		j.accept(seen, templates, now)
	} else {
		j.tested.Store(nil)
	}
	return errs
}

// accept records that the files of a snapshot have passed their check. Their reload may be postponed.
// Other goroutines read the snapshot from now on.
func (j *job) accept(seen *snapshot, templates string, now time.Time) {
	j.parts.setRejected(seen)
	j.targets[0].refused = j.parts.refusedMachines()
	j.targets[0].partProblem = j.partProblem(seen)
	seen.before = nil // so that old views can be freed
	j.accepted.Store(seen)
	if reloaded := j.files.reloads() && !j.postponed; reloaded || j.files.checks() {
		j.tested.Store(seen)
	} else {
		j.tested.Store(nil)
	}
	if j.postponed {
		return
	}
	j.setPassed(seen, templates)
	j.drained.Store(seen.drained)
	if j.cfg.Catalog != nil && j.cfg.Catalog.Home() != "" {
		j.noteForeignRoutes(seen, now)
		j.home.setLoaded(seen)
	}
}

func (j *job) templateFingerprints() (fingerprints string) {
	for _, t := range j.targets {
		fingerprints += fmt.Sprint(listing.Stat(t.From))
	}
	return fingerprints
}

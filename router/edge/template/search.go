package template

import (
	"context"
	"errors"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

const (
	maxTries     = 12 // of one retry of the rejected parts
	maxPartTries = 64 // of one search among parts of one kind; one part among 10,000 takes up to 28
)

// triesFor bounds a search among n machines, or one by reloads. It is enough to find one bad part. Such
// searches are kept short, because one deploy can bring many bad machines. retryParts goes on with the rest.
func triesFor(n int) int { return max(maxTries, 2*bits.Len(uint(n))+1) }

// try renders and checks a snapshot, and leaves the files as they are. In a search by reloads, the
// proxy gets the files, and keeps them if they pass.
func (j *job) try(ctx context.Context, seen *snapshot, now time.Time) error {
	changes, errs := j.render(ctx, seen)
	switch err := errors.Join(errs...); {
	case err != nil:
		return err
	case j.searchReloads:
		_ = j.install(ctx, changes, errs, now) // errs has it
		return errors.Join(errs...)
	case j.files.checks():
		return j.files.try(ctx, needed(changes))
	}
	return nil
}

// readmit bisects groups of rejected parts, and admits those that pass. It reports whether the tries were
// enough. It tells the apps apart first, so that many bad machines of one app delay no other app.
func (j *job) readmit(ctx context.Context, seen *snapshot, now time.Time, tries int, groups ...[]part) bool {
	groups = slices.DeleteFunc(groups, func(parts []part) bool { return len(parts) == 0 })
	for ; len(groups) > 0 && tries > 0 && ctx.Err() == nil; tries-- {
		parts := groups[0]
		groups = groups[1:]
		for _, p := range parts {
			delete(seen.rejected, p)
		}
		if err := j.try(ctx, seen, now); err != nil {
			seen.reject(parts, &rejection{err: err, alone: len(parts) == 1})
			groups = queueHalves(groups, parts)
		}
	}
	return len(groups) == 0
}

// queueHalves adds the halves of a group that has failed to those that wait for a try.
func queueHalves(queue [][]part, parts []part) [][]part {
	var borders []int // between apps
	for i := 1; i < len(parts); i++ {
		if parts[i].app != parts[i-1].app {
			borders = append(borders, i)
		}
	}
	if len(borders) > 0 {
		half := borders[len(borders)/2]
		return slices.Insert(queue, 0, parts[:half], parts[half:])
	}
	half := len(parts) / 2
	if half == 0 {
		return queue
	}
	at := slices.IndexFunc(queue, func(other []part) bool { return other[0].app == parts[0].app })
	if at < 0 {
		at = len(queue)
	}
	return slices.Insert(queue, at, parts[:half], parts[half:])
}

func (s *snapshot) reject(parts []part, why *rejection) {
	for _, p := range parts {
		s.rejected[p] = why
	}
}

// retryParts admits the rejected parts that pass by now, because their cause was elsewhere.
func (j *job) retryParts(ctx context.Context, seen *snapshot, now time.Time) {
	if len(seen.rejected) == 0 || time.Now().Before(j.parts.retryAt) {
		return
	}
	parts := sortedParts(seen.rejected)
	first := rand.IntN(len(parts)) // so that each part gets its turn
	j.readmit(ctx, seen, now, maxTries, parts[first:], parts[:first])
	j.parts.retryAt = time.Now().Add(patience.Reoffer)
}

// suspectParts returns the new parts of the last rendering, and the settings that have passed before. Those
// can break without a change, because they may refer to other files.
func (j *job) suspectParts(seen *snapshot) (fresh, oldSettings []part) {
	for _, p := range sortedParts(seen.parts) {
		switch {
		case seen.rejected[p] != nil:
		case !j.parts.passed[p.hash()]:
			fresh = append(fresh, p)
		case p.kind == settingsPart && !j.searchReloads: // a try must not close a route that works
			oldSettings = append(oldSettings, p)
		}
	}
	return fresh, oldSettings
}

// searchParts finds out which parts have made an update fail, and adds them to seen.rejected. It reports
// whether the update should be repeated. templates are the fingerprints of the templates.
func (j *job) searchParts(ctx context.Context, seen *snapshot, failure error, templates string, now time.Time) bool {
	proven := templates == j.parts.templates // otherwise a try by reload could take away what the proxy has
	edited := !proven && j.parts.templates != ""
	fresh, oldSettings := j.suspectParts(seen)
	if len(fresh)+len(oldSettings) == 0 || j.files[0].To == Stdout {
		return false
	}
	if j.searchReloads && !proven {
		return false
	}
	for _, t := range j.targets {
		last := t.inputs.last
		defer func() { t.inputs.last = last }() // a change of the apps that it used may end the failure
	}
	trial := *seen
	trial.rejected = maps.Clone(seen.rejected)
	why := &rejection{err: failure}
	// A rejected part makes room for others, which are then new too: certbot's cert.pem, or a backup machine.
	var suspects []part
	for ; len(fresh) > 0; fresh, _ = j.suspectParts(&trial) {
		suspects = append(suspects, fresh...)
		trial.reject(fresh, why)
		j.render(ctx, &trial)
	}
	if len(suspects) == 0 || j.try(ctx, &trial, now) != nil {
		trial.reject(oldSettings, why)
		if edited || len(oldSettings) == 0 || j.try(ctx, &trial, now) != nil || !j.readmit(ctx, &trial, now, maxPartTries, oldSettings) {
			return false
		}
	}
	if !j.readmitByKind(ctx, &trial, suspects, proven, now) {
		return false
	}
	seen.rejected = trial.rejected
	j.parts.retryAt = time.Now().Add(patience.Reoffer)
	if j.searchReloads {
		j.parts.retryAt = time.Now().Add(patience.ReofferReload)
	}
	return true
}

// readmitByKind admits the suspects that pass. It returns false if the mistake is probably the template's.
// proven says that the proxy has taken files of these templates.
func (j *job) readmitByKind(ctx context.Context, trial *snapshot, suspects []part, proven bool, now time.Time) bool {
	slices.SortFunc(suspects, compareParts)
	for kind := range machinePart + 1 {
		parts := slices.DeleteFunc(slices.Clone(suspects), func(p part) bool { return p.kind != kind })
		tries := maxPartTries
		if short := kind == machinePart || j.searchReloads; short && proven {
			tries = triesFor(len(parts))
		}
		finished := j.readmit(ctx, trial, now, tries, parts)
		admitted := func(p part) bool { return trial.rejected[p] == nil }
		if kind == routePart && len(j.parts.passed) == 0 && len(parts) > 1 && !slices.ContainsFunc(parts, admitted) {
			return false // the template has never worked for any route
		}
		if ofRows := kind == appPart || kind == machinePart; ofRows && !proven && !finished {
			return false // the old file may have the good ones among the rest
		}
	}
	blamesRows := slices.ContainsFunc(suspects, func(p part) bool { return p.app != "" && trial.rejected[p] != nil })
	if proven || !blamesRows {
		return true
	}
	j.render(ctx, trial)
	return len(trial.machines) > 0 // a template that works for no machine has a mistake
}

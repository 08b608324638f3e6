package template

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firebreak-dev/firebreak/router/catalog"
)

// A proxy may refuse a well-escaped word, such as "abc" for a weight. The metadata of one machine
// must not stop the files for all apps. So after a failed check, the job searches for the machines
// whose new metadata causes it. They keep the metadata that last passed, or are left out.

// maxTries bounds the checks of one search. The next update goes on with the machines that remain.
const maxTries = 12

type machineKey struct{ app, region, worker, id string }

func keyOf(e *catalog.Endpoint) machineKey { return machineKey{e.App, e.Region, e.Worker, e.Machine} }

// reading is what a rendering has read of one machine's metadata.
type reading struct {
	metadata string   // all of it
	tags     []string // those in metadata
	values   string   // the keys and values that were read
}

// accepted is the machines and their metadata in the last files that passed their check.
type accepted struct {
	templates string // the fingerprints of the templates of those files; empty before the first
	machines  map[machineKey]reading
	views     map[string]catalog.View
}

// noteRead records that a template has read a key and its value.
func (s *snapshot) noteRead(e *catalog.Endpoint, value string) {
	if key := keyOf(e); !strings.Contains(s.read[key].values, value) {
		s.read[key] = reading{e.Metadata, e.Tags, s.read[key].values + value}
	}
}

// candidates returns the machines of an app without the metadata that the snapshot holds back.
func (s *snapshot) candidates(all []catalog.Endpoint) []catalog.Endpoint {
	if len(s.deferred) == 0 {
		return all
	}
	out := make([]catalog.Endpoint, 0, len(all))
	for _, e := range all {
		if key := keyOf(&e); s.deferred[key] {
			before, ok := s.before[key]
			if !ok {
				continue
			}
			e.Metadata, e.Tags = before.metadata, before.tags
		}
		out = append(out, e)
	}
	return out
}

func (j *job) templateFingerprints() (fingerprints string) {
	for _, t := range j.targets {
		fingerprints += fingerprintOf(t.From) + ";"
	}
	return fingerprints
}

// suspects returns the machines whose metadata is new. Those of one app with equal values form one
// group. The groups that the last update deferred come last, so that they cannot use up all tries.
func (j *job) suspects(read map[machineKey]reading) (fresh, known [][]machineKey) {
	groups := map[string][]machineKey{}
	for key, r := range read {
		if before, ok := j.accepted.machines[key]; !ok || before.metadata != r.metadata {
			name := key.app + " " + r.values
			groups[name] = append(groups[name], key)
		}
	}
	for _, group := range groups { // in random order, so that each group gets its turn
		if slices.ContainsFunc(group, func(key machineKey) bool { return j.deferred[key] }) {
			known = append(known, group)
		} else {
			fresh = append(fresh, group)
		}
	}
	return fresh, known
}

// withoutNewMetadata returns a copy of a snapshot in which all suspects are deferred.
func (j *job) withoutNewMetadata(seen *snapshot) *snapshot {
	trial := *seen
	trial.before = j.accepted.machines
	trial.deferred = map[machineKey]bool{}
	if j.accepted.templates == "" { // every machine would be a suspect
		return &trial
	}
	fresh, known := j.suspects(seen.read)
	for _, key := range slices.Concat(slices.Concat(fresh, known)...) {
		trial.deferred[key] = true
	}
	return &trial
}

// search finds out whose new metadata has made the check fail. If it finds some, it sets
// seen.deferred so that the check passes, and returns true.
func (j *job) search(ctx context.Context, seen *snapshot) bool {
	fresh, known := j.suspects(seen.read)
	if len(fresh)+len(known) == 0 {
		return false
	}
	seen.before, seen.deferred = j.accepted.machines, map[machineKey]bool{}
	hold := func(groups [][]machineKey) {
		for _, key := range slices.Concat(groups...) {
			seen.deferred[key] = true
		}
	}
	passes := func() bool {
		changes, errs := j.render(ctx, seen)
		if errors.Join(errs...) != nil {
			return false
		}
		if changes = needed(changes); len(changes) == 0 {
			return j.files.check(ctx) == nil // the proxy may fail by itself
		}
		return j.files.stage(ctx, changes) == nil
	}
	if hold(slices.Concat(fresh, known)); !passes() {
		return false
	}
	if len(fresh)+len(known) == 1 {
		return true
	}
	stack := slices.DeleteFunc([][][]machineKey{known, fresh}, func(groups [][]machineKey) bool { return groups == nil })
	for tries := 0; len(stack) > 0 && tries < maxTries; tries++ {
		groups := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		for _, key := range slices.Concat(groups...) {
			delete(seen.deferred, key)
		}
		if passes() {
			continue
		}
		if hold(groups); len(groups) > 1 {
			stack = append(stack, groups[len(groups)/2:], groups[:len(groups)/2])
		}
	}
	return true
}

// update renders the templates and installs their texts. It returns the result of each target.
func (j *job) update(ctx context.Context, now time.Time) []error {
	defer j.pruneAttachments(now)
	seen := j.newSnapshot()
	j.holdBackBurst(seen, now)
	templates := j.templateFingerprints()
	j.retryParts(ctx, seen)
	changes, errs := j.render(ctx, seen)
	refusal := j.install(ctx, changes, errs, now)
	j.home.bypassed = errors.Join(errs...) != nil && j.updateHome(ctx, changes, now) // before the search, which takes many checks
	if edited := j.accepted.templates != "" && templates != j.accepted.templates; refusal != nil && j.searchParts(ctx, seen, refusal, edited) {
		changes, errs = j.render(ctx, seen)
		refusal = j.install(ctx, changes, errs, now)
	}
	// After an edit, the mistake may be the template's. Then a search could leave out every machine.
	if refusal != nil && templates == j.accepted.templates && j.search(ctx, seen) {
		changes, errs = j.render(ctx, seen)
		_ = j.install(ctx, changes, errs, now) // errs has it
	}
	if j.checkFails && errors.Join(errs...) == nil && len(needed(changes)) == 0 {
		// The change was taken back. If the old files fail too, the proxy is at fault, and not that change.
		refusal = j.files.check(ctx)
		errs[0] = refusal
	}
	j.checkFails = refusal != nil && errors.Join(errs...) != nil
	j.noteNewMachines(seen, j.checkFails && templates == j.accepted.templates)
	if errors.Join(errs...) == nil && (!j.postponed || j.files.reloads()) { // the files have passed their check
		j.accepted, j.deferred = accepted{templates, seen.read, seen.views}, seen.deferred
		j.targets[0].refused = refused(seen.deferred, refusal)
		j.acceptParts(seen)
		j.targets[0].routeProblem = j.routeProblem(seen)
	}
	if errors.Join(errs...) == nil && !j.postponed && j.cfg.Catalog != nil && j.cfg.Catalog.Home() != "" {
		j.noteForeignRoutes(seen, now)
		j.home.setLoaded(seen)
	}
	return errs
}

// refused returns the alarm about the machines that are deferred, or nil if there are none.
func refused(machines map[machineKey]bool, refusal error) error {
	if len(machines) == 0 {
		return nil
	}
	return fmt.Errorf("the new metadata of %s; fix the metadata or the template: %w", nameMachines(machines), refusal)
}

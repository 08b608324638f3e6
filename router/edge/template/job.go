package template

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
	"github.com/firebreak-dev/firebreak/router/catalog"
	"github.com/firebreak-dev/firebreak/router/edge/internal/listing"
	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

const pollEvery = time.Second // between two looks at the templates and their files

// job keeps the files of one proxy up to date.
type job struct {
	// Set by newJob, then constant.
	cfg         Config
	files       group
	targets     []*target     // one for each file
	minInterval time.Duration // between two reloads
	rowsChanged chan struct{} // of size 1: a query or another input has news

	done progress.Mark // how far the changes of the catalog are dealt with

	accepted  atomic.Pointer[snapshot]          // of the last update that has succeeded; nil before the first
	tested    atomic.Pointer[snapshot]          // what the check or the reload of the last update has passed; nil for nothing
	drained   atomic.Bool                       // as in the snapshot that the proxy has loaded
	unmatched atomic.Pointer[unmatchedSettings] // nil until the routes are known
	user      atomic.Pointer[userFiles]         // nil until routes are used

	// Owned by run or once.
	cursor        catalog.Cursor
	nextReload    time.Time // no reload begins earlier, except for a change at home
	postponed     bool      // the last update has left its reload for reloadAt
	startsUntil   time.Time // before it, a failed reload may mean that the proxy has not started
	home          home
	burst         burst
	checkFails    bool // the last update could not write the files, or they failed their check
	searchReloads bool // a reload has failed, and the search for its cause ignores minInterval
	parts         partHistory
	directories   directories
	unusedSince   map[string]time.Time // of attachments, by path
}

func newJob(cfg Config, files []Spec, m *metrics) *job {
	j := &job{cfg: cfg, rowsChanged: make(chan struct{}, 1), home: newHome(), directories: newDirectories(cfg, files)}
	for _, spec := range files {
		spec.Timeout = cmp.Or(spec.Timeout, DefaultTimeout)
		spec.unit = cfg.Unit
		if _, notLink := os.Readlink(spec.To); cfg.Proxy.Kind == "traefik" && notLink != nil { // a link may lead to another file system
			spec.scratch = attachmentsOf(spec.To)
		}
		j.files, j.minInterval = append(j.files, spec), max(j.minInterval, spec.MinInterval)
		j.targets = append(j.targets, &target{Spec: spec, cfg: cfg, metrics: m.of(spec.To), inputs: newInputs(cfg, spec.To, j.rowsChanged)})
	}
	return j
}

func (j *job) run(ctx context.Context) {
	defer j.close()
	var schedules sync.WaitGroup
	defer schedules.Wait()
	j.runSchedules(ctx, &schedules)
	if j.cfg.Booting {
		j.startsUntil = time.Now().Add(proxyStartsWithin)
	}
	for _, t := range j.targets {
		if err := recoverFile(t.Spec); err != nil {
			j.cfg.Logger.Error("cannot restore the previous file after an interrupted update", "to", t.To, "err", err)
		}
		t.edited()
		info, err := os.Stat(t.To)
		t.inputs.newFile = err != nil || info.Size() == 0
	}
	j.parts.load(j.files[0])
	j.burst.notBefore = time.Now().Add(patience.ForeignRoutes)
	retry := backoff.New(backoff.Config{Base: 2 * time.Second, Max: 10 * time.Second}, rand.Uint64())
	poll, due := time.NewTicker(pollEvery), time.NewTimer(patience.Quiet)
	defer poll.Stop()
	defer due.Stop()
	var changes batch
	note := func() { due.Reset(changes.add(time.Now())) }
	note() // the first rendering is due
	for {
		changed := j.catalogChanged()
		if own, foreign := j.takeChanges(); own {
			note()
		} else if foreign {
			due.Reset(changes.addForeign(time.Now()))
		}
		if changes.empty() || j.waitsForFirstAnswers() {
			j.markDone()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-j.rowsChanged:
			note()
		case <-poll.C:
			if j.usesRoutes() && j.directories.read() {
				note()
			}
			if j.burst.takeDue(time.Now()) {
				due.Reset(changes.addForeign(time.Now()))
			}
			j.findUnmatchedSettings()
			j.publishUserFiles()
			for _, t := range j.targets {
				if t.edited() || t.inputs.outdated() {
					note()
				}
				t.updateAlarm(time.Now())
			}
		case <-due.C:
			changes = batch{}
			j.takeChanges() // the update sees them
			errs := j.update(ctx, time.Now())
			if ctx.Err() != nil {
				return
			}
			for i, t := range j.targets {
				t.setErr(errs[i], time.Now())
			}
			switch {
			case errors.Join(errs...) != nil:
				due.Reset(retry.Next())
			case j.postponed:
				due.Reset(time.Until(j.reloadAt()))
			case len(j.parts.rejected) > 0:
				due.Reset(retry.Next())
			default:
				retry.Reset()
			}
			j.markDone() // now, as further changes may wait already
		}
	}
}

// wake makes run render the templates again. Safe for concurrent use.
func (j *job) wake() { wakeup.Send(j.rowsChanged) }

// once updates the files as soon as they have their answers.
func (j *job) once(ctx context.Context, wait time.Duration) error {
	defer j.close()
	j.minInterval = 0
	for _, t := range j.targets {
		if err := recoverFile(t.Spec); err != nil {
			return t.explain(err)
		}
	}
	for _, path := range j.files.unusedAttachments() { // left by the previous run
		_ = os.Remove(path) // the next run tries again
	}
	late, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		changed := j.catalogChanged()
		changes, errs := j.render(ctx, j.newSnapshot())
		if slices.ContainsFunc(errs, waits) {
			select {
			case <-changed:
				continue
			case <-j.rowsChanged:
				continue
			case <-late.Done():
			}
		}
		if ctx.Err() == nil {
			_ = j.install(ctx, changes, errs, time.Now()) // errs has it
		}
		for i, err := range errs {
			if err != nil {
				errs[i] = j.targets[i].explain(err)
			}
		}
		return cmp.Or(errors.Join(errs...), ctx.Err())
	}
}

func (j *job) close() {
	for _, t := range j.targets {
		t.inputs.close()
	}
}

// render returns for each target the change that it needs, or nil, and its error.
func (j *job) render(ctx context.Context, seen *snapshot) ([]*change, []error) {
	changes, errs := make([]*change, len(j.targets)), make([]error, len(j.targets))
	seen.machines = map[part]*catalog.Endpoint{}
	seen.parts = map[part]bool{}
	for i, t := range j.targets {
		changes[i], errs[i] = t.render(ctx, seen)
	}
	j.publishUserFiles() // before the first order: other edges pass challenges only to an edge that has reported them
	return changes, errs
}

// needed returns the changes that are not nil.
func needed(changes []*change) []*change {
	return slices.DeleteFunc(slices.Clone(changes), func(c *change) bool { return c == nil })
}

// install carries out what render has returned, and adds its results to errs. A file whose
// template has failed keeps its text, and the check decides whether the others fit it. If the
// files could not be written or have failed their check, install returns that error too.
func (j *job) install(ctx context.Context, changes []*change, errs []error, now time.Time) (refusal error) {
	for i, t := range j.targets {
		if errs[i] != nil {
			continue
		}
		if errs[i] = t.writePools(); errs[i] != nil {
			changes[i] = nil // its text may name a file that is missing
		}
	}
	needed := needed(changes)
	if j.postponed = len(needed) > 0 && now.Before(j.reloadAt()); len(needed) == 0 || j.postponed && !j.files.reloads() {
		return nil
	}
	began := time.Now()
	refusal = j.files.stage(ctx, needed) // also before a postponed reload, so that a bad change is found at once
	err := refusal
	if err == nil && !j.postponed {
		if err = j.reload(ctx, needed, now.Add(time.Since(began))); err == nil && !j.postponed {
			j.nextReload = now.Add(time.Since(began) + j.minInterval)
			if len(j.home.pending) > 0 {
				j.home.nextReload = j.nextReload
			}
		}
	}
	if i := slices.IndexFunc(errs, waits); err != nil && i >= 0 {
		err = fmt.Errorf("%v; it may depend on %s, which is not written yet: %w", err, j.targets[i].To, errs[i])
	}
	for i, t := range j.targets {
		if changes[i] == nil {
			continue
		}
		if refusal == nil && t.wasEdited(changes[i]) {
			t.noteUndoneEdit(now)
		}
		if errs[i], t.toFile = err, listing.Stat(t.To); err == nil && !j.postponed {
			t.setCurrent(changes[i].text, true)
		}
	}
	return refusal
}

// catalogChanged returns a channel that is closed at the next change of the catalog; nil if
// there is no catalog.
func (j *job) catalogChanged() <-chan struct{} {
	if j.cfg.Catalog == nil {
		return nil
	}
	return j.cfg.Catalog.Changed()
}

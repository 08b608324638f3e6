// Package recorder keeps a week of the history of each app on a gateway: its healthy machines, why the
// others are not healthy, and its deploys. The history is not replicated, and leaves the node only on
// request. Package apphistory has its types. The recorder also knows which apps are short of healthy
// machines, and since when: see [Recorder.ShortApps].
//
// Once a second, the recorder looks at the apps that have changed, so it can miss a shorter state. It
// looks less often if that would take more than a twentieth of the time. No write waits for it.
//
// It records only while the node has caught up with its region. The first look after a pause finds no
// deploy, because the time of the deploy is unknown.
//
// The history takes about 16 MiB at most: see archive.shrink. It is saved each minute as gzipped JSON,
// and earlier after a failure. A crash turns the time since the last save into a gap, and a damaged
// file all the time before.
package recorder

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/host/file/statefile"
	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
	regionv1 "github.com/firebreak-dev/firebreak/proto/firebreak/region/v1"
	"github.com/firebreak-dev/firebreak/region/internal/machines/machineindex"
)

const (
	minPause   = time.Second      // between two looks
	maxPause   = 5 * time.Second  // the same, if looks are costly
	maxSilence = 30 * time.Second // a longer time without a look is a gap
	maxSkipped = 2                // looks in a row that make no gap; a busy node is often unready for a moment
)

// Index is the part of the node's index that a Recorder uses.
type Index interface {
	TakeTouchedApps() (apps []fleet.App, all bool)
	Summarize(app fleet.App) machineindex.Summary
}

// Readiness says whether the node has caught up with its region: see package readiness.
type Readiness interface {
	IsFit() bool
	IsAlone() bool
}

// Config configures a Recorder. All fields except AlarmsEarlier are required.
type Config struct {
	Data      string // directory of the file
	Index     Index
	Machines  func(context.Context, []machineindex.Key) ([]*regionv1.Machine, error) // reads machines from the store
	IsGateway func() bool
	Readiness Readiness
	Now       func() time.Time // wall clock
	Logger    *slog.Logger

	AlarmsEarlier time.Duration // shortens the time before ShortApps names an app, for tests
}

// Recorder records the history of all apps of a region. Safe for concurrent use.
type Recorder struct {
	cfg     Config
	saveNow chan struct{} // wakes the saver

	// Owned by Run.
	skipped    int       // looks since the last one that recorded
	savedEarly time.Time // when the saver was last woken

	mu        sync.Mutex
	archive   *archive
	shortages shortages
	paused    bool // it has skipped looks, so the shortages may be outdated
}

// New returns a recorder without a history. Run reads the file.
func New(cfg Config) *Recorder {
	return &Recorder{cfg: cfg, saveNow: make(chan struct{}, 1), archive: newArchive(), shortages: shortages{}}
}

// Record returns what is known of an app from a time on. The caller must not modify its samples.
func (r *Recorder) Record(app fleet.App, fromMS int64) apphistory.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.archive.record(app, fromMS)
}

// Run records until ctx ends. Call it once the index is loaded. It returns nil.
func (r *Recorder) Run(ctx context.Context) error {
	r.load()
	var saving sync.WaitGroup
	defer saving.Wait()
	saving.Go(func() { _ = r.newSaver().Run(ctx) }) // it never fails
	for {
		begun := time.Now()
		r.look(ctx)
		r.saveFailuresEarly()
		pause := min(statefile.Pause(minPause, time.Since(begun)), maxPause)
		if backoff.Wait(ctx, beat.Until(pause.Round(minPause))) != nil {
			return nil
		}
	}
}

// look records the apps that have changed.
func (r *Recorder) look(ctx context.Context) {
	fit := r.cfg.Readiness.IsFit()
	if !r.cfg.IsGateway() || !fit && !r.cfg.Readiness.IsAlone() {
		r.skip()
		return
	}
	r.skipped = 0
	nowMS := r.cfg.Now().UnixMilli()
	seen := map[fleet.App]observation{}
	for _, app := range r.touchedApps() {
		summary := r.cfg.Index.Summarize(app)
		seen[app] = observation{state: r.stateOf(ctx, summary), images: summary.Images}
	}
	if ctx.Err() != nil {
		return // causes may be missing
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.archive.add(nowMS, !fit, seen)
	r.shortages.add(time.Now(), seen)
	r.paused = false
}

func (r *Recorder) skip() {
	r.skipped++
	if r.skipped > maxSkipped {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.archive.pause()
		r.paused = true
	}
}

func (r *Recorder) touchedApps() []fleet.App {
	apps, all := r.cfg.Index.TakeTouchedApps()
	if !all {
		return apps
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	apps = slices.AppendSeq(apps, maps.Keys(r.archive.Apps)) // their rows may be gone
	apps = slices.AppendSeq(apps, maps.Keys(r.shortages))
	slices.Sort(apps)
	return slices.Compact(apps)
}

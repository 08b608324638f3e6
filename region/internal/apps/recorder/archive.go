package recorder

import (
	"cmp"
	"slices"
	"strings"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/app/apphistory"
	"github.com/firebreak-dev/firebreak/internal/host/terminal/printable"
)

// Sizes in memory, in bytes.
const (
	maxSize    = 16 << 20
	shrunkSize = maxSize * 7 / 8 // leaves room, so that shrinking is rare
	appSize    = 160             // without its name and samples
	sampleSize = 72              // without its texts, but with spare capacity
)

// archive has the history of all apps. Not safe for concurrent use.
type archive struct {
	Apps           map[fleet.App]track `json:"-"`                       // the file has a line for each
	Spans          []apphistory.Span   `json:"spans"`                   // only the last may be open; it ends after every sample
	DroppedUntilMS int64               `json:"dropped_until,omitempty"` // newest sample of the apps that were dropped for room

	size    int  // of all tracks
	unsaved bool // a track has changed since the last save
	urgent  bool // one of these changes is in the number of failed machines
}

// track is the history of one app.
type track struct {
	Samples        []apphistory.Sample `json:"samples"` // never empty; readers share them, so none is overwritten
	ThinnedUntilMS int64               `json:"thinned_until,omitempty"`

	images []string // sorted; those that the app had when it last had any
}

// observation is what one look finds of an app.
type observation struct {
	state  apphistory.State
	images []string // sorted
}

func newArchive() *archive { return &archive{Apps: map[fleet.App]track{}} }

func (t track) last() (s apphistory.Sample) {
	if len(t.Samples) > 0 {
		s = t.Samples[len(t.Samples)-1]
	}
	return s
}

// isGone reports whether the app has no machine in the region.
func (t track) isGone() bool { return t.last().State == apphistory.State{} }

func (t track) hasFailed() bool {
	return slices.ContainsFunc(t.Samples, func(s apphistory.Sample) bool { return s.Failed > 0 })
}

func (t track) size(app fleet.App) int {
	if len(t.Samples) == 0 {
		return 0
	}
	size := appSize + len(app)
	for _, s := range t.Samples {
		size += sampleSize + len(s.Cause) + len(s.Image)
	}
	return size
}

func (t track) thinned(limit int) track {
	samples, untilMS := apphistory.Thin(t.Samples, limit)
	t.Samples = samples
	t.ThinnedUntilMS = max(t.ThinnedUntilMS, untilMS)
	return t
}

// put replaces the track of an app. One without samples removes it.
func (a *archive) put(app fleet.App, t track) {
	old := a.Apps[app]
	a.size += t.size(app) - old.size(app)
	a.unsaved = a.unsaved || len(t.Samples) != len(old.Samples)
	if len(t.Samples) == 0 {
		delete(a.Apps, app)
	} else {
		a.Apps[app] = t
	}
}

func (a *archive) record(app fleet.App, fromMS int64) apphistory.Record {
	t, ok := a.Apps[app]
	if !ok {
		t.ThinnedUntilMS = a.DroppedUntilMS
	}
	return apphistory.Record{Samples: apphistory.Since(t.Samples, fromMS), Spans: slices.Clone(a.Spans), ThinnedUntilMS: t.ThinnedUntilMS}
}

// pause begins a gap.
func (a *archive) pause() {
	if n := len(a.Spans); n > 0 {
		a.Spans[n-1].Open = false
	}
}

// add records one look. The apps that it lacks have not changed.
func (a *archive) add(nowMS int64, alone bool, seen map[fleet.App]observation) {
	nowMS = a.followClock(nowMS)
	continues := a.extendSpans(nowMS, alone)
	for app, o := range seen {
		t, ok := a.Apps[app]
		if !ok {
			t.ThinnedUntilMS = a.DroppedUntilMS
		}
		sample := apphistory.Sample{AtMS: nowMS, State: o.state}
		if continues && len(t.images) > 0 {
			sample.Image = newImages(t.images, o.images)
		}
		if len(o.images) > 0 {
			t.images = o.images
		}
		if sample.State != t.last().State || sample.Image != "" {
			a.urgent = a.urgent || sample.Failed != t.last().Failed
			t.Samples = append(t.Samples, sample)
		}
		if len(t.Samples) > apphistory.MaxSamples {
			t = t.thinned(apphistory.MaxSamples * 3 / 4)
		}
		a.put(app, t)
	}
	if a.size > maxSize {
		a.shrink()
	}
}

func newImages(before, now []string) string {
	added := slices.DeleteFunc(slices.Clone(now), func(image string) bool {
		_, found := slices.BinarySearch(before, image)
		return found
	})
	return printable.Clip(strings.Join(added, ", "), apphistory.MaxText)
}

// followClock returns the time of a look, which is later than all samples. If the clock was set back
// far, it removes what lies in the future now, but for the current state of each app.
func (a *archive) followClock(nowMS int64) int64 {
	if len(a.Spans) == 0 {
		return nowMS
	}
	if endMS := a.Spans[len(a.Spans)-1].ToMS; endMS-nowMS <= maxSilence.Milliseconds() {
		return max(nowMS, endMS)
	}
	cutMS := nowMS - 1
	for app, t := range a.Apps {
		if i := slices.IndexFunc(t.Samples, func(s apphistory.Sample) bool { return s.AtMS >= cutMS }); i >= 0 {
			t.Samples = append(t.Samples[:i:i], apphistory.Sample{AtMS: cutMS, State: t.last().State})
			a.put(app, t)
		}
	}
	a.pause()
	a.Spans = slices.DeleteFunc(a.Spans, func(s apphistory.Span) bool { return s.FromMS >= cutMS })
	for i := range a.Spans {
		a.Spans[i].ToMS = min(a.Spans[i].ToMS, cutMS)
	}
	return nowMS
}

// extendSpans notes a look, and reports whether it follows the one before without a gap.
func (a *archive) extendSpans(nowMS int64, alone bool) (continues bool) {
	if n := len(a.Spans); n > 0 && a.Spans[n-1].Open && nowMS-a.Spans[n-1].ToMS <= maxSilence.Milliseconds() {
		last := &a.Spans[n-1]
		if last.Alone == alone {
			last.ToMS = nowMS + 1
			return true
		}
		last.ToMS = nowMS
		continues = alone // a node that is no longer alone has just caught up
	}
	a.pause()
	a.Spans = a.Spans[max(0, len(a.Spans)+1-apphistory.MaxSpans):]
	a.Spans = append(a.Spans, apphistory.Span{FromMS: nowMS, ToMS: nowMS + 1, Alone: alone, Open: true})
	return continues
}

// expire removes what describes only the time before limitMS.
func (a *archive) expire(limitMS int64) {
	a.Spans = slices.DeleteFunc(a.Spans, func(s apphistory.Span) bool { return s.ToMS < limitMS && !s.Open })
	for app, t := range a.Apps {
		switch kept := apphistory.Since(t.Samples, limitMS); {
		case len(a.Spans) == 0, t.isGone() && t.last().AtMS < limitMS:
			a.put(app, track{})
		case len(kept) < len(t.Samples):
			t.Samples = slices.Clone(kept)
			a.put(app, t)
		}
	}
}

// shrink makes room. Those who fill the archive pay first: the apps with the most samples, and then
// short-lived apps that never failed. An app that runs and has failed is dropped last.
func (a *archive) shrink() {
	for _, limit := range []int{256, 128, 64} {
		a.thinAll(limit)
	}
	a.dropOldest(func(t track) bool { return t.isGone() && !t.hasFailed() })
	a.thinAll(2 * apphistory.MinThinned)
	a.thinAll(apphistory.MinThinned)
	a.dropOldest(track.isGone)
	a.dropOldest(func(t track) bool { return !t.hasFailed() })
	a.dropOldest(func(track) bool { return true })
}

func (a *archive) thinAll(limit int) {
	for app, t := range a.Apps {
		if a.size > shrunkSize && len(t.Samples) > limit {
			a.put(app, t.thinned(limit))
		}
	}
}

// dropOldest drops selected apps until there is room, beginning with the one that changed longest ago.
func (a *archive) dropOldest(selects func(track) bool) {
	type candidate struct {
		app    fleet.App
		lastMS int64
	}
	var candidates []candidate
	for app, t := range a.Apps {
		if a.size > shrunkSize && selects(t) {
			candidates = append(candidates, candidate{app, t.last().AtMS})
		}
	}
	slices.SortFunc(candidates, func(x, y candidate) int { return cmp.Compare(x.lastMS, y.lastMS) })
	for _, c := range candidates {
		if a.size > shrunkSize {
			a.DroppedUntilMS = max(a.DroppedUntilMS, c.lastMS)
			a.put(c.app, track{})
		}
	}
}

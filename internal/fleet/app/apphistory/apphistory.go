// Package apphistory has the history of one app in one region. Each gateway keeps its own [Record].
// A router that is asked about the app combines the records of a region with [Combine].
//
// A time that no gateway has observed is a gap. It never counts as zero machines, or as a time in
// which nothing changed. All times are Unix milliseconds, by the gateway's clock.
package apphistory

import (
	"slices"
	"time"
)

// The limits of a Record.
const (
	Retention  = 7 * 24 * time.Hour
	MaxSamples = 512
	MaxSpans   = 256
	MaxText    = 200 // bytes of a cause or an image
)

// State is the health of an app in a region, as package apphealth counts it.
type State struct {
	Healthy uint32 `json:"healthy"`
	All     uint32 `json:"all" doc:"machines that should be healthy; those that are stopping or drained do not count"`
	Failed  uint32 `json:"failed,omitempty" doc:"machines whose checks fail, or whose host is down"`
	Cause   string `json:"cause,omitempty" doc:"why machines are not healthy, with the most frequent result of their checks"`
}

// Sample is a change of an app. Its state holds until the next sample.
type Sample struct {
	AtMS int64 `json:"at"`
	State
	Image string `json:"image,omitempty"` // of a deploy: a machine has this image now, and none had it just before
}

// Span is a time in which a gateway recorded all apps.
type Span struct {
	FromMS int64 `json:"from"`
	ToMS   int64 `json:"to"`
	Alone  bool  `json:"alone,omitempty"` // it reached no majority of its region, so it may have been cut off
	Open   bool  `json:"-"`               // it still records
}

// Record is what one gateway knows of an app. Both lists are sorted by time.
type Record struct {
	Samples        []Sample
	Spans          []Span
	ThinnedUntilMS int64 // samples up to this time may be missing; zero if none is
}

// Since returns the samples that describe the time from fromMS on. The first may be older.
func Since(samples []Sample, fromMS int64) []Sample {
	for len(samples) > 1 && samples[1].AtMS < fromMS {
		samples = samples[1:]
	}
	return samples
}

// MinThinned is the lowest limit that Thin can reach.
const MinThinned = 16

// maxPerStep is the number of samples in one step of time that Thin leaves as they are.
const maxPerStep = 8

// Thin returns at most limit samples in a new list, and the time of the newest one that it left out.
// The newest samples and those of quiet times stay. Busy times keep their highlights, in the shortest
// steps that fit.
func Thin(samples []Sample, limit int) (kept []Sample, untilMS int64) {
	limit = max(limit, MinThinned)
	split := max(0, len(samples)-limit/4)
	kept = samples
	for step := time.Minute.Milliseconds(); len(kept) > limit && step > 0; step *= 2 {
		kept = nil
		for rest := samples[:split]; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].AtMS/step == rest[0].AtMS/step {
				n++
			}
			if n <= maxPerStep {
				kept = append(kept, rest[:n]...)
			} else {
				kept = append(kept, highlights(rest[:n])...)
				untilMS = rest[n-2].AtMS
			}
			rest = rest[n:]
		}
		kept = append(kept, samples[split:]...)
	}
	return slices.Clone(kept), untilMS
}

// highlights returns the first and the last sample, the last deploy, and the first failure and the
// worst state with their ends.
func highlights(samples []Sample) (out []Sample) {
	var worst, deploy int
	for i, s := range samples {
		if s.isWorseThan(samples[worst].State) {
			worst = i
		}
		if s.Image != "" {
			deploy = i
		}
	}
	failure := max(0, slices.IndexFunc(samples, func(s Sample) bool { return s.Failed > 0 }))
	recovery := func(from int) int {
		return from + 1 + slices.IndexFunc(samples[from+1:], func(s Sample) bool { return s.Failed == 0 })
	}
	chosen := []int{0, failure, recovery(failure), worst, worst + 1, recovery(worst), deploy, len(samples) - 1}
	for i, s := range samples {
		if slices.Contains(chosen, i) {
			out = append(out, s)
		}
	}
	return out
}

// isWorseThan puts failures first, so that an app's start or a scale to zero hides none.
func (s State) isWorseThan(other State) bool {
	if (s.Failed > 0) != (other.Failed > 0) {
		return s.Failed > 0
	}
	return s.Healthy < other.Healthy
}

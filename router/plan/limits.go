package plan

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// Breaker is the circuit breaker of one region. After maxFailures failures in a row it
// opens for a time that doubles each time, and then lets one attempt through. The zero
// value is closed.
type Breaker struct {
	failures  int
	openings  int // how often it opened in a row
	openUntil instant.Instant
	probing   bool
	probedAt  instant.Instant // start of the attempt that it let through
}

const (
	maxFailures  = 5
	firstOpen    = 500 * time.Millisecond
	longestOpen  = 10 * time.Second
	probeTimeout = 30 * time.Second // then another attempt is let through, if the outcome of the first is unknown
)

// Allow reports whether an attempt may be made now. The caller must report the outcome of
// that attempt with Record.
func (b *Breaker) Allow(now instant.Instant) bool {
	if b.failures < maxFailures {
		return true
	}
	if !reached(now, b.openUntil) || b.probing && now.Since(b.probedAt) < probeTimeout {
		return false
	}
	b.probing, b.probedAt = true, now
	return true
}

// Record records the outcome of an attempt. jitter is random in [0,1); it spreads the
// retries of many routers.
func (b *Breaker) Record(ok bool, now instant.Instant, jitter float64) {
	b.probing = false
	if ok {
		*b = Breaker{}
		return
	}
	b.failures++
	if b.failures < maxFailures {
		return
	}
	open := min(firstOpen<<min(b.openings, 10), longestOpen)
	b.openings++
	b.openUntil = now.Add(time.Duration(float64(open) * (0.5 + jitter/2)))
}

// Open reports whether the breaker refuses attempts now.
func (b *Breaker) Open(now instant.Instant) bool {
	return b.failures >= maxFailures && !reached(now, b.openUntil)
}

func reached(now, at instant.Instant) bool { return now.Mono >= at.Mono }

// Latency records the latency of a region's last 64 answers. The zero value has none.
type Latency struct {
	samples [64]time.Duration
	n       int
}

// Bounds of P95. A shorter time would only double the load.
const (
	minHedge     = 10 * time.Millisecond
	defaultHedge = 250 * time.Millisecond // with fewer than minSamples
	minSamples   = 8
)

// Add adds one sample.
func (l *Latency) Add(d time.Duration) {
	l.samples[l.n%len(l.samples)] = d
	l.n++
}

// P95 returns the 95th percentile: the time after which to ask a second gateway.
func (l *Latency) P95() time.Duration {
	n := min(l.n, len(l.samples))
	if n < minSamples {
		return defaultHedge
	}
	if slices.Max(l.samples[:n]) <= minHedge {
		return minHedge // saves the sort for a near region
	}
	sorted := slices.Clone(l.samples[:n])
	slices.Sort(sorted)
	return max(sorted[n*95/100], minHedge)
}

// LookupAnswer is a region's answer to the question whether it runs an app.
type LookupAnswer struct {
	Machines  int
	Part      coverage.Part
	NewestEnd time.Time // when the newest ended machine of the app ended there; zero for none
	At        instant.Instant
}

// SaysNone reports whether the region is sure that it has no machine of the app.
func (a LookupAnswer) SaysNone() bool { return a.Machines == 0 && a.Part.State.Covered() }

// LookupCache keeps lookup answers for a short time, so that many lookups of one app cost
// the region one request. The zero value is empty.
type LookupCache struct {
	answers map[fleet.App]LookupAnswer
}

const (
	maxAnswers   = 4096
	answerMaxAge = 2 * time.Second
)

// Get returns the cached answer for an app, if it is fresh.
func (a *LookupCache) Get(app fleet.App, now instant.Instant) (LookupAnswer, bool) {
	got, ok := a.answers[app]
	return got, ok && now.Since(got.At) < answerMaxAge
}

// Put stores an answer. If the cache is full, it is emptied first.
func (a *LookupCache) Put(app fleet.App, ans LookupAnswer) {
	if a.answers == nil || len(a.answers) >= maxAnswers {
		a.answers = map[fleet.App]LookupAnswer{}
	}
	a.answers[app] = ans
}

// Len returns the number of cached answers, including outdated ones.
func (a *LookupCache) Len() int { return len(a.answers) }

package alarm

import (
	"math"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/requestcount"
)

// The rule for errors that rise sharply. docs/reference/counts.md explains it.
const (
	minAppErrors     = 10 // in the window; fewer may be one client that gives up
	minReleaseErrors = 6  // suffice if the app's other releases do much better
	sharpRise        = 3  // times the usual share of errors, or that of the other releases

	// Whatever is usual, a share below the first is never a warning, and one above the second may be.
	minErrorLimit = 0.05
	maxErrorLimit = 0.15

	// The usual share is a mean over about usualOver. It starts at assumedShare, which weighs as much
	// as assumedRequests.
	usualOver       = 30 * time.Minute
	assumedShare    = 0.05
	assumedRequests = 100
	minUsualShare   = 0.01
	maxUsualShare   = 0.10

	// Chance alone reaches a surprise of s with a probability below e^-s.
	surpriseToWarn    = 13
	surpriseToExplain = 6 // to name the release of a warning, or to end one

	// keepFor is how long a warning lasts if too few requests either confirm or end it.
	keepFor = 2 * time.Minute
)

// Failure is the state of a warning about failed requests. A router saves it, so that its restart
// neither ends the warning nor makes the errors seem usual.
type Failure struct {
	requestcount.Key
	Release string  `json:"release,omitempty"` // that the errors come from; empty if they come from several
	SinceMS int64   `json:"since_unix_ms"`
	Usual   float64 `json:"usual"` // the share of errors before it
	Share   float64 `json:"share"` // the share when it was last confirmed
}

// errorRate follows the errors of one app from one origin.
type errorRate struct {
	requests, errors float64   // decaying sums of the time without a failure
	countedAt        time.Time // of the last counts with a request
	failure          *Failure  // nil while there is none
	failedAt         time.Time // when its errors were last above the limit
}

// usual returns the app's share of errors on a normal day.
func (e *errorRate) usual() float64 {
	share := (e.errors + assumedShare*assumedRequests) / (e.requests + assumedRequests)
	if e.failure != nil {
		share = e.failure.Usual
	}
	return min(max(share, minUsualShare), maxUsualShare)
}

// limit returns the least share of errors that is a sharp rise.
func (e *errorRate) limit() float64 {
	return min(max(sharpRise*e.usual(), minErrorLimit), maxErrorLimit)
}

// observe takes the current counts, which are zero if there are none.
func (e *errorRate) observe(a requestcount.App, now time.Time) {
	switch {
	case e.fails(a):
		e.confirm(a, now)
	case e.failure == nil:
		e.learn(a.Counts, now)
	case e.showsRecovery(a.Recent) || e.showsRecovery(a.Counts):
		e.failure = nil
	case a.ErrorShare() >= e.limit():
		e.failedAt = now
	case now.Sub(e.failedAt) > keepFor:
		e.failure = nil
	}
	if a.Requests > 0 {
		e.countedAt = now
	}
}

// learn adds counts to the usual share. It leaves out those above the limit, which may be the start or
// the end of a failure.
func (e *errorRate) learn(c requestcount.Counts, now time.Time) {
	if c.Requests == 0 || c.Errors >= minAppErrors && c.ErrorShare() >= e.limit() {
		return
	}
	elapsed := min(max(0, now.Sub(e.countedAt)), requestcount.Window)
	if e.countedAt.IsZero() {
		elapsed = 0
	}
	decay := math.Exp(-elapsed.Seconds() / usualOver.Seconds())
	unseen := elapsed.Seconds() / requestcount.Window.Seconds() // windows overlap
	e.requests = e.requests*decay + float64(c.Requests)*unseen
	e.errors = e.errors*decay + float64(c.Errors)*unseen
}

// fails reports whether the errors of the app, or of one release, have risen sharply and still occur.
func (e *errorRate) fails(a requestcount.App) bool {
	isHigh := func(w requestcount.Windows) bool {
		return w.ErrorShare() >= e.limit() && w.Recent.ErrorShare() >= w.ErrorShare()/2
	}
	if a.Errors >= minAppErrors && isHigh(a.Windows) && surprise(a.Counts, e.usual()) >= surpriseToWarn {
		return true
	}
	worst, evidence := worstRelease(a)
	return worst.Errors >= minReleaseErrors && isHigh(worst.Windows) && evidence >= surpriseToWarn
}

// confirm begins a failure, or brings it up to date.
func (e *errorRate) confirm(a requestcount.App, now time.Time) {
	if e.failure == nil {
		e.failure = &Failure{Key: a.Key, SinceMS: now.UnixMilli(), Usual: e.usual()}
	}
	e.failedAt = now
	e.failure.Share = a.ErrorShare()
	worst, evidence := worstRelease(a)
	switch {
	case len(a.Releases) == 1:
		e.failure.Release = a.Releases[0].Name
	case evidence >= surpriseToExplain:
		e.failure.Release = worst.Name
	case worst.Name != e.failure.Release: // a name stays while the other releases only run out of requests
		e.failure.Release = ""
	}
}

// showsRecovery reports whether counts have too few errors for the failure to go on.
func (e *errorRate) showsRecovery(c requestcount.Counts) bool {
	before := min(e.failure.Share, 0.5) // or else one success would end a failure of all requests
	return c.ErrorShare() < min(e.limit(), before/2) && surprise(c, before) >= surpriseToExplain
}

// worstRelease returns the release that most clearly fails far more often than the app's others, and how
// surprising that is if all are alike. The others must also do better lately: a fault that hits all releases
// has spared an old one for most of the window. Without such a release it returns zeros.
func worstRelease(a requestcount.App) (worst requestcount.Release, evidence float64) {
	for _, r := range a.Releases {
		others := a.Minus(r.Counts)
		othersLately := a.Recent.Minus(r.Recent)
		if r.ErrorShare() < sharpRise*max(others.ErrorShare(), othersLately.ErrorShare()) {
			continue
		}
		if s := surprise(r.Counts, a.ErrorShare()) + surprise(others, a.ErrorShare()); s > evidence {
			worst = r
			evidence = s
		}
	}
	return worst, evidence
}

// surprise says how badly counts fit a share of errors. It is their log-likelihood ratio, the exponent of
// the Chernoff bound.
func surprise(c requestcount.Counts, share float64) float64 {
	term := func(observed uint64, share float64) float64 {
		if observed == 0 {
			return 0
		}
		return float64(observed) * math.Log(float64(observed)/(share*float64(c.Requests)))
	}
	return term(c.Errors, share) + term(c.Requests-c.Errors, 1-share)
}

package canary

import (
	"math"
	"time"
)

// The times of a trial.
const (
	secondAfter    = 250 * time.Millisecond // until the next proxy gets the changes too
	earlyAfter     = 400 * time.Millisecond // until a busy canary gets a change of its home
	withdrawWithin = 750 * time.Millisecond // until all proxies at home get a withdrawal
	minLate        = time.Second            // no proxy is late sooner, whatever its patience
	soakTime       = time.Second            // between the two answers of a canary at home
	firstPause     = 2 * time.Second        // until one of the two tries again
	maxPause       = time.Minute
	keepTrial      = 10 * time.Minute
	keepDenial     = time.Hour // of a machine that the router does not see

	// TroubleAfter is the time after which a wait or a broken check needs an operator's attention.
	TroubleAfter = 15 * time.Second
)

// The times of waiting for canaries that are not there.
const (
	subscribeWithin = 2 * time.Second  // from the first watcher of a topic until all others have subscribed
	giveUpAfter     = 10 * time.Second // without a working canary, until waiting changes go to all
)

const (
	never          = time.Duration(math.MaxInt64)
	maxGap         = 1250 * time.Millisecond // between two calls of Advance; a longer one means that the router did not run
	maxPauseCredit = time.Minute             // by which pauses of the router can extend a timeout
)

// Advance sets the time of a monotonic clock, and does what is due.
func (c *Core) Advance(now time.Duration) {
	if now > c.now+maxGap {
		c.resumedAt = now
	}
	c.now = max(c.now, now)
	if c.reached(max(c.reviewAt, c.restUntil)) {
		c.reviewAll()
	}
	if c.reached(c.verdictsAt) {
		c.issueVerdicts()
	}
}

// Next returns the time at which Advance should be called, if nothing else happens until then.
func (c *Core) Next() time.Duration { return min(max(c.reviewAt, c.restUntil), c.verdictsAt) }

func (c *Core) reached(at time.Duration) bool { return at <= c.now }

// timeout returns when a wait ends that must not count the router's own pauses, because the answers of
// that time are still unread. It starts again after each pause, but ends even if they never stop.
func (c *Core) timeout(since, length time.Duration) time.Duration {
	if since == never {
		return never
	}
	return min(max(since, c.resumedAt), since+maxPauseCredit) + length
}

// reviewSoon makes the next Advance review everything, so that many events cost one review.
func (c *Core) reviewSoon() { c.reviewAt = c.now }

// reviewBy makes Advance review everything at the first of some times that has not come yet.
func (c *Core) reviewBy(times ...time.Duration) {
	for _, at := range times {
		if at > c.now {
			c.reviewAt = min(c.reviewAt, at)
		}
	}
}

// schedule sets the timer for the next moment at which time alone changes what a rule says about a
// topic. A rule that compares a time with Core.reached must have that time here.
func (c *Core) schedule(t *topic) {
	if len(t.denied) > 0 {
		c.reviewBy(t.seenAt + keepDenial)
	}
	if t.trial != nil {
		c.reviewBy(t.trial.triedAt + keepTrial)
	}
	if len(t.soaks) > 0 {
		c.reviewBy(t.soaks[0].due)
	}
	if len(t.soaks) > 0 && (!t.holdsSoaks() || c.anyWorks(t, t.isHome)) { // a canary may become free or late
		c.reviewBy(max(t.soaks[0].due, c.now) + secondAfter)
	}
	if len(t.rows) == 0 {
		return
	}
	c.reviewBy(t.since+secondAfter, t.since+earlyAfter, t.since+withdrawWithin, t.since+minLate, t.since+TroubleAfter)
	c.reviewBy(c.timeout(t.since, giveUpAfter), c.timeout(t.watchedAt, subscribeWithin))
	if tr := t.trial; tr != nil {
		c.reviewBy(tr.triedAt+secondAfter, tr.triedAt+tr.pause(), tr.triedAt+tr.otherPause())
		c.reviewBy(tr.beganAt+TroubleAfter, c.doubtEnd(t.since+TroubleAfter), c.timeout(tr.aloneAt, giveUpAfter))
	}
	for _, w := range t.watchers {
		if w.batch != 0 {
			c.reviewBy(w.askedAt+secondAfter, w.lateAt(), c.timeout(w.askedAt, giveUpAfter))
		}
	}
}

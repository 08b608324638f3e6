package trial

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

const (
	checkEvery = 10 * time.Second // without a row on trial
	maxApps    = 200              // of one check, so that a large change does not look like a hang

	// A stall of the whole process counts as this much at most, because its check has not run either.
	maxStep = 250 * time.Millisecond
)

// checker is the state of the proxy's checks, which run one at a time.
type checker struct {
	hasProxy bool      // see SetChecking
	first    []*entry  // they wait for their first check
	later    []delayed // the earliest first
	nextAt   time.Time // of a check without rows; zero for at once

	running bool
	covers  []*entry
	beganAt time.Time
	ranFor  time.Duration
	seenAt  time.Time // when ranFor was last raised
	lateAt  time.Time // zero unless the running check is late

	inTrial bool // a trial has begun, and the proxy has not passed a check after it yet; its row may have ended since

	// Of the checks that have ended.
	took    time.Duration
	failure string
	worked  bool // the last one has passed
	repeats bool // a later one has failed, which counts only if the next fails too
	dead    bool // the proxy has died or hung, and has passed none since
}

// delayed is an entry that waits for a later check.
type delayed struct {
	*entry
	due time.Time
}

func (t *Trials) enqueue(e *entry) {
	c := &t.check
	if len(c.first) > 2*t.count+maxApps { // no check has taken them for long
		c.first = slices.DeleteFunc(c.first, func(e *entry) bool { return !t.isOpen(e) })
	}
	c.first = append(c.first, e)
	c.inTrial = c.inTrial || c.lateAt.IsZero()
}

// SetChecking says whether the check has a proxy to test. Without one, rows stay on trial. The next proxy
// begins their trials anew.
func (t *Trials) SetChecking(hasProxy bool) {
	c := &t.check
	if !t.cfg.Checks || c.hasProxy == hasProxy {
		return
	}
	c.hasProxy = hasProxy
	c.nextAt = time.Time{}
	c.later = nil
	c.covers = nil
	c.first = t.sorted(t.isOpen)
	for _, e := range c.first {
		e.passed = false
	}
	t.journal.outdated = true
	t.version++
}

// Next returns when to call Tick and Begin again. It is zero for never.
func (t *Trials) Next() time.Time {
	c := &t.check
	var times []time.Time
	switch {
	case !t.cfg.Checks, c.running && c.ranFor >= t.hangLimit():
		return time.Time{}
	case c.running:
		times = append(times, c.seenAt.Add(maxStep))
	case c.nextAt.IsZero(), c.hasProxy && len(c.first) > 0:
		return t.now
	case len(c.later) > 0:
		times = append(times, c.nextAt, c.later[0].due)
	default:
		times = append(times, c.nextAt)
	}
	if at, found := t.nextRetry(); found && !c.running {
		times = append(times, at)
	}
	if len(t.retries.awaited) > 0 && !c.running {
		times = append(times, t.retries.lookAt)
	}
	return slices.MinFunc(times, time.Time.Compare)
}

// hangLimit gives a proxy whose checks are slow by nature more time.
func (t *Trials) hangLimit() time.Duration { return max(patience.Hang, 6*t.cfg.Within) }

// Tick lets time pass. It reports whether the check has just been found to hang in a trial.
func (t *Trials) Tick(now time.Time) (hangs bool) {
	t.now = now
	c := &t.check
	if !c.running || c.ranFor >= t.hangLimit() {
		return false
	}
	c.ranFor += min(now.Sub(c.seenAt), 2*maxStep)
	c.seenAt = now
	if c.lateAt.IsZero() && c.ranFor >= max(t.cfg.Within, patience.Survival) {
		c.lateAt = now
		t.version++
	}
	return c.ranFor >= t.hangLimit() && (t.die() || c.inTrial)
}

// Begin begins a check if one is due. The proxy must have been shown every row so far. The caller checks
// it with the apps on trial, which are sorted, and then calls Finish.
func (t *Trials) Begin(now time.Time) (apps []string, due bool) {
	t.now = now
	c := &t.check
	if !t.cfg.Checks || c.running {
		return nil, false
	}
	t.retryArrivals()
	names := map[string]bool{}
	cover := func(e *entry) bool {
		if !names[e.row.App] && len(names) == maxApps {
			return false
		}
		if t.isOpen(e) {
			names[e.row.App] = true
			c.covers = append(c.covers, e)
		}
		return true
	}
	for len(c.later) > 0 && !c.later[0].due.After(now) && cover(c.later[0].entry) {
		c.later = c.later[1:]
	}
	for c.hasProxy && len(c.first) > 0 && cover(c.first[0]) {
		c.first = c.first[1:]
	}
	if len(c.first)+len(c.later) == 0 { // so their memory is freed
		c.first = nil
		c.later = nil
	}
	if len(names) == 0 && now.Before(c.nextAt) && !t.isRetryDue(now) {
		return nil, false
	}
	c.running = true
	c.nextAt = now
	c.beganAt = now
	c.ranFor = 0
	c.seenAt = now
	return slices.Sorted(maps.Keys(names)), true
}

// Worked reports whether the last check has passed.
func (t *Trials) Worked() bool { return t.check.worked }

// Result is the result of a check.
type Result struct {
	Failure  string   // empty if it has passed
	Died     bool     // with Failure: the proxy has crashed, although the catalog's process has not
	Untested []string // apps that the proxy does not load
	Refused  []Topic  // the proxy works only because it keeps back a row of these; without a region, it still waits for the app
}

// Finish takes the result of the running check.
func (t *Trials) Finish(r Result, now time.Time) {
	t.now = now
	c := &t.check
	mayBeChance := r.Failure != "" && !r.Died && c.worked && !c.dead && c.lateAt.IsZero()
	c.repeats = mayBeChance && !c.repeats
	if c.repeats {
		t.repeat()
		return
	}
	if !c.nextAt.IsZero() { // otherwise SetChecking has asked for another check meanwhile
		c.nextAt = now.Add(checkEvery)
	}
	if r.Failure != "" {
		t.fail(r.Died)
	} else if c.dead && c.hasProxy {
		c.dead = false
		t.journal.outdated = true
	}
	if c.failure != r.Failure || !c.lateAt.IsZero() || c.took == 0 {
		t.version++
	}
	c.took = max(c.ranFor+now.Sub(c.seenAt), time.Microsecond)
	c.failure = r.Failure
	c.worked = r.Failure == ""
	c.running = false
	c.lateAt = time.Time{}
	for _, e := range c.covers {
		if t.isOpen(e) {
			t.judge(e, r)
		}
	}
	c.covers = nil
	c.inTrial = c.inTrial && len(c.first)+len(c.later) > 0
	if t.isRetryDue(c.beganAt) {
		t.retry()
	}
	t.endMissing()
}

// repeat ends the running check without a result, and makes another one of the same rows due.
func (t *Trials) repeat() {
	c := &t.check
	for _, e := range c.covers {
		e.passed = false
	}
	c.first = append(c.covers, c.first...)
	c.covers = nil
	c.nextAt = t.now
	c.running = false
}

// judge takes an entry one step further, or lets it wait for another check.
func (t *Trials) judge(e *entry, r Result) {
	topic := e.row.Topic
	switch {
	case r.Failure != "" || slices.Contains(r.Refused, topic):
		e.passed = false
	case !t.cfg.Catalog.Uses(topic):
		t.putAside(e)
		return
	case slices.Contains(r.Refused, Topic{App: topic.App}):
		e.passed = false
	case slices.Contains(r.Untested, topic.App):
		t.untested[topic] = true
		t.End(e.row)
		t.tellAskers(topic)
		return
	case e.passed:
		delete(t.untested, topic)
		t.End(e.row)
		t.tellAskers(topic)
		return
	default:
		e.passed = true
	}
	t.check.later = append(t.check.later, delayed{e, t.now.Add(patience.Survival)})
}

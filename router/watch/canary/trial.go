package canary

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet"
)

// trialState is the state of a trial. An answer for its rows ends a trial in any state.
//
//	trying ──▶ overdue ◀──▶ alarmed
//	              ▲
//	          restored
type trialState uint8

const (
	trying   trialState = iota // a proxy has the rows, and is not late
	restored                   // it is from the router's previous run, and the region has not sent its rows again
	overdue                    // at some time, every proxy that had the rows was late or gone
	alarmed                    // it has kept rows back for TroubleAfter, while other proxies answered
)

const (
	otherFactor = 5 // any other proxy waits for so many pauses
	maxHalvings = 4 // of the pause, by failed checks
)

// trial is the tries of a topic that no proxy has answered.
type trial struct {
	state trialState

	// The tried rows, and the proxies that got them.
	rows     []Change // of the last try
	suspects []Change // the rows that the first two got, until one of these changes
	holders  []*watcher
	names    []string // of the proxies that were tried
	tries    int
	failed   int // tries that ended with a failed check
	retry    retryState
	beganAt  time.Duration
	triedAt  time.Duration

	// The next try.
	due     time.Duration       // since when it needs a further proxy; never if it needs none
	may     func(*watcher) bool // which proxy that may be
	aloneAt time.Duration       // since when no proxy is left to try; never while one is

	// Rule 4.
	others        int // further proxies that it has tried
	working       int // proxies that worked before the first of them
	workingAtHome int // those of them whose home is the topic's region

	// Homes.
	home        fleet.Region // the topic's region if the trial began at home; otherwise empty
	hurt        bool         // a proxy at home got the rows, and then failed in a way that no bad link explains
	reporter    *watcher     // the first that reported progress; only its time counts, or a lost answer would cost two checks
	afterAnswer bool         // proxies failed only after a first answer, so another first answer proves nothing
	reserves    []string     // names of the proxies that rule 7 may spare
	survived    bool         // see SeenElsewhere; until the next try

	saved map[rowName]savedSuspect // after Restore, until the next try
}

// beginTrial returns the topic's trial, and begins one if it has none. atHome says where the next try
// is. A trial that began elsewhere begins anew when it comes home.
func (c *Core) beginTrial(t *topic, atHome bool) *trial {
	if t.trial != nil && t.trial.home == "" && atHome {
		c.endTrial(t, nil)
	}
	if t.trial == nil {
		t.trial = &trial{beganAt: c.now, triedAt: c.now, aloneAt: c.now, due: never}
		if atHome {
			t.trial.home = t.Region
		}
	}
	return t.trial
}

// endTrial ends the trial, in which some rows have passed. The other rows begin a new one.
func (c *Core) endTrial(t *topic, passed []Change) {
	for _, ch := range passed {
		if t.isNewest(ch) {
			delete(t.rows, ch.name())
		} else if newest := t.rows[ch.name()]; newest != nil && newest.Version > ch.Version {
			newest.Reverts = false // it equals a version that is no longer the passed one
		}
	}
	c.endWait(t)
	t.restarted = false
	if t.trial != nil {
		t.since = max(t.since, t.trial.triedAt)
		t.trial = nil
	}
}

// pass sends changes to all, and ends the trial.
func (c *Core) pass(t *topic, rows []Change) {
	c.export(t, rows)
	c.endTrial(t, rows)
}

// addHolder records that a proxy has the rows of the last try.
func (t *topic) addHolder(w *watcher) {
	tr := t.trial
	if !tr.hasTried(w) {
		tr.names = append(tr.names, w.Name)
	}
	tr.holders = append(tr.holders, w)
	w.has = append(w.has, try{topic: t, rows: tr.rows})
}

// isOverdue reports whether every proxy that had the rows has been late or gone.
func (tr *trial) isOverdue() bool { return tr.state != trying }

// lost counts the tries without any answer. A proxy that fails its check is not lost.
func (tr *trial) lost() int { return tr.tries - tr.failed }

func (tr *trial) hasTried(w *watcher) bool { return slices.Contains(tr.names, w.Name) }

// isOther reports whether w would be a further proxy of rule 4.
func (tr *trial) isOther(w *watcher) bool { return len(tr.names) > 1 && !tr.hasTried(w) }

// pause is the time until a proxy tries again. It doubles with each further try. A failed check
// costs no proxy, and some checks fail by chance, so each of the first few halves it.
func (tr *trial) pause() time.Duration {
	return doubledPause(max(tr.tries-2, 0) - min(tr.failed, maxHalvings))
}

// otherPause is the time until a further proxy tries. That proxy may be lost, so this pause
// doubles with each further proxy, even if checks have failed.
func (tr *trial) otherPause() time.Duration {
	return otherFactor * max(tr.pause(), doubledPause(tr.others))
}

// doubledPause returns firstPause, doubled n times. A negative n halves it.
func doubledPause(n int) time.Duration {
	if n < 0 {
		return firstPause >> -n
	}
	return min(firstPause<<min(n, 8), maxPause)
}

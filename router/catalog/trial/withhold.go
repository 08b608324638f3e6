package trial

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

const (
	maxDeaths = 2

	// Withheld rows return in groups, one after the other, so that good rows need not share a bad one's fate.
	maxGroups  = 8
	groupEvery = patience.Survival + patience.Survival/4

	maxDoublings = 8 // of the pause after a failed check
)

// retries has the withheld rows that will be tried again.
type retries struct {
	groups    []group // the earliest first
	notBefore time.Time
}

type group struct {
	entries   []*entry
	due       time.Time
	afterFail bool // and not after a death
}

// suspects returns the rows that can have broken the proxy. A check that is late was broken before.
func (t *Trials) suspects() []*entry {
	c := &t.check
	return t.sorted(func(e *entry) bool { return t.isOpen(e) && (c.lateAt.IsZero() || !e.since.After(c.lateAt)) })
}

// die withholds the rows on trial, and reports whether there were any.
func (t *Trials) die() bool {
	if t.check.dead {
		return false
	}
	t.check.dead = true
	t.journal.outdated = true
	suspects := t.suspects()
	for _, e := range suspects {
		e.deaths++
		t.withhold(e)
	}
	t.retryAfterDeath(suspects)
	return len(suspects) > 0
}

// fail must be called when a check has failed.
func (t *Trials) fail(died bool) {
	c := &t.check
	c.nextAt = t.now.Add(patience.Survival)
	switch {
	case died:
		c.dead = false // it has started again, and may have died of later rows
		t.die()
	case c.dead:
	case c.worked:
		suspects := t.suspects()
		var failures uint8 = maxDoublings
		for _, e := range suspects {
			failures = min(failures, e.failures)
			e.failures = min(e.failures+1, maxDoublings)
			t.withhold(e)
			c.nextAt = t.now
		}
		t.schedule(suspects, t.now.Add(patience.Survival<<failures), true)
	default: // it fails without them too
		t.retries.groups = slices.DeleteFunc(t.retries.groups, func(g group) bool {
			if g.afterFail {
				t.tryAgain(g.entries)
			}
			return g.afterFail
		})
	}
}

func (t *Trials) withhold(e *entry) {
	t.withheld[e] = struct{}{}
	t.version++
	t.loaded = true
	t.record(e)
	if served := t.cfg.Catalog.Served(e.row); served.Data != "" {
		t.cfg.Catalog.Serve(e.row, Version{Data: t.cfg.Catalog.StandIn(e.previous, served.Data)})
	}
}

// retryAfterDeath chooses a random moment, so that the proxies of a region do not all die again together.
func (t *Trials) retryAfterDeath(entries []*entry) {
	entries = slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return e.deaths >= maxDeaths })
	if len(entries) == 0 {
		return
	}
	others := time.Duration(min(len(entries), maxGroups)-1) * groupEvery
	t.schedule(entries, t.now.Add(patience.Survival+t.cfg.Random(patience.Retry-patience.Survival-others)), false)
}

// schedule splits sorted entries into groups. It keeps an app's rows together unless they are all there is.
func (t *Trials) schedule(entries []*entry, due time.Time, afterFail bool) {
	var units [][]*entry
	oneApp := len(entries) > 0 && entries[0].row.App == entries[len(entries)-1].row.App
	for i, e := range entries {
		if i == 0 || oneApp || e.row.App != entries[i-1].row.App {
			units = append(units, nil)
		}
		units[len(units)-1] = append(units[len(units)-1], e)
	}
	for some := range slices.Chunk(units, max((len(units)+maxGroups-1)/maxGroups, 1)) {
		t.retries.groups = append(t.retries.groups, group{slices.Concat(some...), due, afterFail})
	}
	slices.SortStableFunc(t.retries.groups, func(a, b group) int { return a.due.Compare(b.due) })
}

// nextRetry returns when the next group is due. A proxy that is not there, or hangs, tries none.
func (t *Trials) nextRetry() (at time.Time, found bool) {
	c := &t.check
	if len(t.retries.groups) == 0 || !c.hasProxy || c.dead || !c.lateAt.IsZero() {
		return time.Time{}, false
	}
	return slices.MaxFunc([]time.Time{t.retries.groups[0].due, t.retries.notBefore}, time.Time.Compare), true
}

func (t *Trials) retry() {
	if at, found := t.nextRetry(); found && !at.After(t.now) {
		t.tryAgain(t.retries.groups[0].entries)
		t.retries = retries{t.retries.groups[1:], t.now.Add(groupEvery)}
	}
}

func (t *Trials) tryAgain(entries []*entry) {
	for _, e := range entries {
		if !t.isWithheld(e) {
			continue
		}
		t.open(*e)
		if e.newest.Data != "" {
			t.cfg.Catalog.Serve(e.row, e.newest)
		}
	}
}

// release tries a withheld row again, as if it were new.
func (t *Trials) release(row Row) {
	if e := t.get(row); e != nil && t.isWithheld(e) {
		delete(t.former, row)
		e.deaths = 0
		e.failures = 0
		t.tryAgain([]*entry{e})
	}
}

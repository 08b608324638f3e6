package trial

import (
	"slices"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

const (
	maxDeaths    = 2
	maxDoublings = 8 // of the pause after a failed check
)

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
	t.retryAfterDeath(suspects, t.now.Add(patience.Survival))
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
		for _, e := range suspects {
			t.withhold(e)
			c.nextAt = t.now
		}
		t.retryAfterFailure(suspects)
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

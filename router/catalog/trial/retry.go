package trial

import (
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
)

// Withheld rows return in groups, one after the other, so that good rows do not share a bad one's fate.
const (
	maxGroups = 64
	maxGap    = patience.Survival + patience.Survival/4
)

// retries has the withheld rows that will be tried again.
type retries struct {
	groups    []group  // the earliest first
	last      []*entry // of the group that has returned last
	notBefore time.Time

	// Sorted; withheld since the start, and in no group until a source has sent them. A slow source would
	// otherwise bring the rows of all groups at once.
	awaited []*entry
	lookAt  time.Time // for those that have come
}

type group struct {
	entries   []*entry
	due       time.Time
	gap       time.Duration // until the next group may return
	afterFail bool          // and not after a death
}

// retryArrivals schedules the awaited rows that have come.
func (t *Trials) retryArrivals() {
	r := &t.retries
	if len(r.awaited) == 0 || t.now.Before(r.lookAt) {
		return
	}
	var arrived, missing []*entry
	for _, e := range r.awaited {
		switch {
		case !t.isWithheld(e):
		case e.newest.Data == "":
			missing = append(missing, e)
		default:
			arrived = append(arrived, e)
		}
	}
	r.awaited = missing
	r.lookAt = t.now.Add(patience.Survival)
	t.retryAfterDeath(arrived, t.now)
}

// retryAfterDeath takes sorted entries. It chooses a random moment, so that the proxies of a region do not all
// die again together.
func (t *Trials) retryAfterDeath(entries []*entry, earliest time.Time) {
	groups := split(slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return e.deaths >= maxDeaths }))
	if len(groups) == 0 {
		return
	}
	const window = patience.Retry - patience.Survival
	gap := min(maxGap, window/time.Duration(len(groups)))
	due := earliest.Add(t.cfg.Random(window - time.Duration(len(groups)-1)*gap))
	for _, some := range groups {
		t.schedule(group{entries: some, due: due, gap: gap})
	}
}

// retryAfterFailure takes sorted entries. A first failure is mostly chance, so those rows return together.
func (t *Trials) retryAfterFailure(entries []*entry) {
	var first, again []*entry
	for _, e := range entries {
		if e.failures == 0 {
			first = append(first, e)
		} else {
			again = append(again, e)
		}
	}
	for _, some := range append(split(again), first) {
		if len(some) > 0 {
			failures := some[0].failures
			t.schedule(group{entries: some, due: t.now.Add(patience.Survival << failures), gap: min(time.Duration(failures), 1) * maxGap, afterFail: true})
		}
	}
	for _, e := range entries {
		e.failures = min(e.failures+1, maxDoublings)
	}
}

// split returns groups of sorted entries. It keeps an app's rows together unless they are all there is.
func split(entries []*entry) (groups [][]*entry) {
	var units [][]*entry
	oneApp := len(entries) > 0 && entries[0].row.App == entries[len(entries)-1].row.App
	for i, e := range entries {
		if i == 0 || oneApp || e.row.App != entries[i-1].row.App {
			units = append(units, nil)
		}
		units[len(units)-1] = append(units[len(units)-1], e)
	}
	for some := range slices.Chunk(units, max((len(units)+maxGroups-1)/maxGroups, 1)) {
		groups = append(groups, slices.Concat(some...))
	}
	return groups
}

func (t *Trials) schedule(g group) {
	i := slices.IndexFunc(t.retries.groups, func(other group) bool { return other.due.After(g.due) })
	if i < 0 {
		i = len(t.retries.groups)
	}
	t.retries.groups = slices.Insert(t.retries.groups, i, g)
}

// nextRetry returns when the next group is due. It returns once a check has ended that began after that.
func (t *Trials) nextRetry() (at time.Time, found bool) {
	if len(t.retries.groups) == 0 || !t.check.hasProxy || t.check.dead {
		return time.Time{}, false
	}
	return slices.MaxFunc([]time.Time{t.retries.groups[0].due, t.retries.notBefore}, time.Time.Compare), true
}

func (t *Trials) isRetryDue(now time.Time) bool {
	at, found := t.nextRetry()
	return found && !at.After(now)
}

// retry lets the next group return. The proxy has worked with the one before until now, so a death that
// follows is not that group's second.
func (t *Trials) retry() {
	for _, e := range t.retries.last {
		if e = t.get(e.row); e != nil && t.isOpen(e) {
			e.deaths = 0
			t.record(e)
		}
	}
	g := t.retries.groups[0]
	t.tryAgain(g.entries)
	t.retries.groups = t.retries.groups[1:]
	t.retries.last = g.entries
	t.retries.notBefore = t.now.Add(g.gap)
}

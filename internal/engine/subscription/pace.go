package subscription

import "time"

// Limits for the processor time of one watch.
const (
	pauseFactor = 9           // a pause is so many times as long as the work before it
	maxPause    = time.Minute // longest pause

	freeCheck   = 5 * time.Millisecond // a check of rows may take this long,
	freePerMark = time.Millisecond     // and this much more for each changed row
	checkCredit = 10 * time.Second     // pauses that slower checks may skip, because the host may just be busy
)

// pace limits the expensive work of a watch to a tenth of one processor. Guarded by Watch.mu.
type pace struct {
	nextQuery time.Time     // the whole query must not be run earlier
	cost      time.Duration // duration of the last such run, with its changes

	paidAt    time.Time // end of the pauses that slow checks of rows have earned
	throttled bool      // the last check of rows was slow, and the credit is used up
}

// afterQuery delays the next run of the whole query. The time to store its changes does not count: a
// large transaction would otherwise delay the changes after it by up to maxPause.
func (p *pace) afterQuery(start, now time.Time) {
	p.nextQuery = now.Add(min(pauseFactor*now.Sub(start), maxPause))
}

// afterCheck counts a check of a join's rows. It can cost as much as the whole query, if the join has no
// index or one row matches thousands.
func (p *pace) afterCheck(start, now time.Time, marks int) {
	took := now.Sub(start)
	if took <= freeCheck+time.Duration(marks)*freePerMark {
		p.throttled = false
		return
	}
	owed := max(p.paidAt.Sub(start), 0) + pauseFactor*took
	p.paidAt = now.Add(min(owed, checkCredit+maxPause))
	p.throttled = owed > checkCredit
}

// pause returns how long the next run of the whole query, or check of rows, must wait.
func (p *pace) pause(now time.Time, whole bool) time.Duration {
	if whole {
		return p.nextQuery.Sub(now)
	}
	return p.paidAt.Add(-checkCredit).Sub(now)
}

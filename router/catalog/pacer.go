package catalog

import "time"

const (
	timePerWork = 5 * time.Microsecond   // for each unit of core.Work, which takes about a fifth of that
	freeWork    = 20_000                 // so much work after a quiet time causes no pause
	maxPause    = 200 * time.Millisecond // the longest that a change waits
)

// pacer makes pauses between two installs while those are costly. A change of an app rebuilds or copies its
// endpoints in all regions. Without pauses, a stream that begins would do that for each app once
// or twice for each region. The zero value is ready.
type pacer struct {
	over   <-chan time.Time // gets a value at the end of the pause; nil while there is none
	paidAt time.Time        // when the work so far is paid for
	cutAt  time.Time        // when a pause was last cut short
}

// hurry ends the pause, because a machine has failed. It does so once in maxPause, so that checks which
// flap cannot keep the catalog busy.
func (p *pacer) hurry(now time.Time) {
	if p.over != nil && now.Sub(p.cutAt) >= maxPause {
		p.over = nil
		p.cutAt = now
	}
}

// spend records the work of an install, and begins a pause if there was too much of late.
func (p *pacer) spend(work int, now time.Time) {
	pause := min(max(p.paidAt.Sub(now), -freeWork*timePerWork)+time.Duration(work)*timePerWork, maxPause)
	if p.paidAt = now.Add(pause); pause > 0 && work > 0 {
		p.over = time.After(pause)
	}
}

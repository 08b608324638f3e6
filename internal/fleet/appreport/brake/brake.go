// Package brake decides when the global nodes hold a region's withdrawals of apps, because too many
// apps vanish at once. Package global/directory applies it. All functions are pure.
package brake

import (
	"slices"
	"time"
)

// MinAge is the time that an app must have been in its region to count for the brake.
// Short-lived apps (jobs, previews, apps that stop every evening) therefore never trip it.
const MinAge = 24 * time.Hour

// The brake holds a withdrawal if it would bring the losses within brakeWindow to more than
// brakeLost apps and to more than half of the region's apps. Only apps older than
// MinAge count.
const (
	brakeLost   = 20
	brakeWindow = int64(time.Hour / time.Millisecond) // in timestamps, which are milliseconds
	alarmWindow = int64(10 * time.Minute / time.Millisecond)
	alarmShare  = 15 // percent of apps lost within alarmWindow that raise an alarm, if they are more than brakeLost
)

// MustHold reports whether the brake holds one more withdrawal in a region that lost lost
// apps within the window and still has present apps, including the one to be withdrawn.
func MustHold(lost, present int) bool {
	lost, base := lost+1, present+lost
	return lost > brakeLost && 2*lost > base
}

// Brake decides on a region's withdrawals from the region's directory. It stores nothing
// else, so any global node decides the same from an equal directory, also after a restart.
// Offer withdrawals in the order of appreport.CompareWithdrawals.
type Brake struct {
	since   []int64 // timestamps of the first offer of each accepted withdrawal, ascending
	present int
}

// New returns the brake of a directory with present apps. since has the WithdrawnSince
// of each withdrawn app, in any order; New sorts it in place.
func New(present int, since []int64) *Brake {
	slices.Sort(since)
	return &Brake{since: since, present: present}
}

// RecentlyLost returns the number of withdrawals first offered less than brakeWindow before
// the timestamp at, or after it. Later ones count too, because withdrawals are decided in the
// order of their hash: otherwise two waves could each take half of the apps.
func (b *Brake) RecentlyLost(at int64) int {
	from, _ := slices.BinarySearch(b.since, at-brakeWindow)
	return len(b.since) - from
}

// Admit decides on the withdrawal of a present app that was first offered with the timestamp
// since. An admitted withdrawal counts as a loss for the next decisions.
func (b *Brake) Admit(since int64) bool {
	if MustHold(b.RecentlyLost(since), b.present) {
		return false
	}
	b.CountLost(since)
	return true
}

// CountLost counts a withdrawal that bypasses the brake.
func (b *Brake) CountLost(since int64) {
	i, _ := slices.BinarySearch(b.since, since)
	b.since = slices.Insert(b.since, i, since)
	b.present--
}

// LossAlarm returns how many apps were withdrawn within the 10 minutes before the timestamp at,
// how many the region had before, and whether that is an alarm: more than 20 apps and more
// than 15 % of them.
func (b *Brake) LossAlarm(at int64) (lost, base int, alarm bool) {
	from, _ := slices.BinarySearch(b.since, at-alarmWindow)
	lost = len(b.since) - from
	base = lost + b.present
	return lost, base, lost > brakeLost && 100*lost > alarmShare*base
}

package canary

import "time"

// Starved says that the router hardly runs, although none of its pauses is long. The answers of that
// time may still be unread, so it counts as a pause, and no wait becomes an alarm soon after it.
func (c *Core) Starved() {
	c.resumedAt = c.now
	c.doubtUntil = c.now + TroubleAfter
}

// defersAlarm reports whether an alarm that was due at a time must wait, because the router was starved.
func (c *Core) defersAlarm(due time.Duration) bool {
	return !c.reached(c.doubtEnd(due))
}

func (c *Core) doubtEnd(due time.Duration) time.Duration {
	return min(c.doubtUntil, due+maxPauseCredit)
}

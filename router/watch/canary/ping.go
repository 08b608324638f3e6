package canary

import (
	"slices"
	"time"
)

const (
	pingEvery   = 10 * time.Second // an idle proxy gets an empty batch this often
	recoverTime = time.Second      // between two pings of a proxy whose check keeps failing
)

// Many proxies are pinged in steps, so that changes do not wait behind a thousand pings and answers.
const (
	pingAtOnce = 25 // or more, so that pingSteps suffice
	pingSteps  = 50
	pingPause  = 100 * time.Millisecond
)

// pingIfDue pings all proxies regularly, and those whose check fails more often.
func (c *Core) pingIfDue() {
	if c.now >= c.pingedAt+pingEvery && len(c.toPing) == 0 {
		c.pingedAt, c.nextPingAt, c.toPing = c.now, c.now, c.allWatchers()
	}
	var due []*watcher
	if len(c.toPing) > 0 && c.reached(c.nextPingAt) {
		steps := 1 + int((c.now-c.nextPingAt)/pingPause) // reviews are further apart under a backlog
		n := min(len(c.toPing), steps*max(pingAtOnce, len(c.watchers)/pingSteps))
		due, c.toPing, c.nextPingAt = slices.Clone(c.toPing[:n]), c.toPing[n:], c.now+pingPause
	}
	if len(c.toPing) > 0 {
		c.reviewBy(c.nextPingAt)
	} else if c.toPing = nil; len(c.watchers) > 0 {
		c.reviewBy(max(c.pingedAt+pingEvery, c.now+1))
	}
	for _, w := range c.watchers { // in any order
		if w.failures > 0 && c.reached(w.askedAt+recoverTime) {
			due = append(due, w)
		} else if w.failures > 0 {
			c.reviewBy(w.askedAt + recoverTime)
		}
	}
	for _, w := range slices.SortedFunc(slices.Values(due), compareIDs) {
		if c.watchers[w.id] == w {
			c.ask(w)
		}
	}
}

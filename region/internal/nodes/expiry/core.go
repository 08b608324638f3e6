package expiry

import (
	"maps"
	"slices"
	"time"

	"github.com/firebreak-dev/firebreak/internal/engine/record"
)

const (
	// reportLasts is how long a router's report holds. Routers send one about every 15 s.
	reportLasts = time.Minute
	// longestStep limits the time that one step counts. A suspended process has observed nothing.
	longestStep = 10 * time.Second
)

// Limits are the times of silence after which a host expires, is retired, and is evicted.
type Limits struct {
	Expire, Retire, Evict time.Duration
}

// agreeAfter returns how long a host must have been silent before a router's report is about that silence.
// An earlier report may come from a round that began while the host still answered.
func (l Limits) agreeAfter() time.Duration { return l.Expire / 4 }

// Absent is a short-lived host that is neither alive nor evicted.
type Absent struct {
	Name      record.Node
	LastWrite string // identifies the last write that this node has from it
	Stopped   bool   // it announced an orderly stop
}

// Silence says how long a host has been silent. Peers and the file get it as JSON.
type Silence struct {
	LastWrite  string        `json:"last_write"`
	For        time.Duration `json:"ns"`                    // less than Limits.Expire until a router has agreed
	ReplacedBy record.Node   `json:"replaced_by,omitempty"` // no two hosts have the same
}

// Core has the rule. Times are those of a monotonic clock that starts at zero. Not safe for concurrent
// use.
type Core struct {
	limits       Limits
	now          time.Duration // of the last step
	watchedUntil time.Duration // the counts of expired hosts rise until then
	hosts        map[record.Node]count
	live         map[record.Node]bool   // at the last step
	restored     map[record.Node]string // the last writes of hosts whose rows are about to come from a checkpoint
}

type count struct {
	Silence
	agreed bool // a router's report has missed the host too
	// reachedUntil is the end of the last report that a router reaches the host; zero if there was none.
	// Such a host has started again since any stop that this node knows of.
	reachedUntil time.Duration
}

// NewCore returns a core with the counts of an earlier run.
func NewCore(limits Limits, saved map[record.Node]Silence) *Core {
	c := &Core{limits: limits, hosts: map[record.Node]count{}, restored: map[record.Node]string{}}
	for name, silence := range saved {
		silence.For = c.bounded(silence.For)
		c.hosts[name] = count{Silence: silence}
	}
	return c
}

func (c *Core) bounded(d time.Duration) time.Duration { return min(max(d, 0), c.limits.Evict) }

// Step counts the time since the last step, and forgets the counts of all hosts but the absent ones. live
// has the other short-lived hosts.
func (c *Core) Step(now time.Duration, absent []Absent, live []record.Node) {
	elapsed := min(now-c.now, longestStep)
	c.now = now
	joined := c.setLive(live)
	hosts := make(map[record.Node]count, len(absent))
	for _, a := range absent {
		h, known := c.hosts[a.Name]
		if !known || h.LastWrite != a.LastWrite {
			h = count{Silence: Silence{LastWrite: a.LastWrite}, reachedUntil: h.reachedUntil}
		} else {
			h.For = c.raised(h, elapsed)
		}
		if write, ok := c.restored[a.Name]; ok && write == a.LastWrite {
			delete(c.restored, a.Name)
			a.Stopped = true
		}
		if a.Stopped && h.reachedUntil == 0 {
			h.For = max(h.For, c.limits.Retire)
		}
		hosts[a.Name] = h
	}
	c.hosts = hosts
	for _, name := range joined {
		c.replaceBy(name)
	}
}

// raised returns the count of a host after some more time.
func (c *Core) raised(h count, elapsed time.Duration) time.Duration {
	expired := h.For >= c.limits.Expire
	switch {
	case expired && !c.isWatched():
		return h.For
	case !expired && !h.agreed:
		return min(h.For+elapsed, c.limits.Expire-1)
	case !expired && h.ReplacedBy != "":
		return c.limits.Expire
	}
	return c.bounded(h.For + elapsed)
}

// Watched records a router's report that it reaches this part of the region. Call Reached afterwards.
func (c *Core) Watched() {
	c.watchedUntil = c.now + reportLasts
	for name, h := range c.hosts { // in any order
		h.agreed = h.For >= c.limits.agreeAfter()
		c.hosts[name] = h
	}
}

func (c *Core) isWatched() bool { return c.now < c.watchedUntil }

// Reached records that a router reaches a host.
func (c *Core) Reached(name record.Node) {
	delete(c.restored, name)
	if h, absent := c.hosts[name]; absent {
		c.hosts[name] = count{Silence: Silence{LastWrite: h.LastWrite}, reachedUntil: c.now + reportLasts}
	}
}

// Restored records that the rows of a host are about to come from a checkpoint. That is no sign of life.
func (c *Core) Restored(name record.Node, lastWrite string) {
	if !c.live[name] {
		c.restored[name] = lastWrite
	}
}

// Adopt takes the higher counts of a peer. Nodes step at different moments, so they would drive each
// other's counts up if they adopted small leads.
func (c *Core) Adopt(theirs map[record.Node]Silence) {
	for _, name := range slices.Sorted(maps.Keys(theirs)) {
		their := theirs[name]
		h, absent := c.hosts[name]
		if !absent || h.LastWrite != their.LastWrite || c.now < h.reachedUntil {
			continue
		}
		passes := func(limit time.Duration) bool { return h.For < limit && their.For >= limit }
		if their.For > h.For+longestStep || passes(c.limits.Expire) || passes(c.limits.Retire) {
			h.For = c.bounded(their.For)
		}
		if h.ReplacedBy == "" && their.ReplacedBy != "" && !c.hasReplaced(their.ReplacedBy) {
			h.ReplacedBy = their.ReplacedBy
		}
		c.hosts[name] = h
	}
}

// Expired reports whether a host has expired.
func (c *Core) Expired(name record.Node) bool {
	h := c.hosts[name]
	return c.isRestored(name) || h.For >= c.limits.Expire && c.now >= h.reachedUntil
}

// Retired reports whether a host has expired, and its region no longer misses its capacity.
func (c *Core) Retired(name record.Node) bool {
	h := c.hosts[name]
	return c.isRestored(name) || c.Expired(name) && (h.For >= c.limits.Retire || h.ReplacedBy != "")
}

func (c *Core) isRestored(name record.Node) bool {
	_, ok := c.restored[name]
	return ok
}

// Absent returns the absent hosts, sorted.
func (c *Core) Absent() []record.Node { return slices.Sorted(maps.Keys(c.hosts)) }

// Silences returns the counts of those of the hosts that are absent.
func (c *Core) Silences(names []record.Node) map[record.Node]Silence {
	out := map[record.Node]Silence{}
	for _, name := range names {
		if h, absent := c.hosts[name]; absent {
			out[name] = h.Silence
		}
	}
	return out
}

// Overdue returns the hosts to evict. A node that has just started evicts none: its counts are hearsay,
// and it may not have met its peers yet.
func (c *Core) Overdue() []record.Node {
	if !c.isWatched() || c.now < c.limits.Retire {
		return nil
	}
	return slices.DeleteFunc(c.Absent(), func(name record.Node) bool {
		return !c.Expired(name) || c.hosts[name].For < c.limits.Evict
	})
}

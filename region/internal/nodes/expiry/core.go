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

// Limits are the times of silence after which a host expires, and after which it is evicted.
type Limits struct {
	Expire, Evict time.Duration
}

// Absent is a short-lived host that is neither alive nor evicted.
type Absent struct {
	Name      record.Node
	LastWrite string // identifies the last write that this node has from it
	Stopped   bool   // it announced an orderly stop
}

// Silence says how long a host has been silent. Peers and the file get it as JSON.
type Silence struct {
	LastWrite string        `json:"last_write"`
	For       time.Duration `json:"ns"`
}

// Core has the rule. Times are those of a monotonic clock that starts at zero. Not safe for concurrent
// use.
type Core struct {
	limits       Limits
	now          time.Duration // of the last step
	watchedUntil time.Duration // silence counts until then
	hosts        map[record.Node]count
}

type count struct {
	Silence
	// reachedUntil is the end of the last report that a router reaches the host; zero if there was none.
	// Such a host has started again since any stop that this node knows of.
	reachedUntil time.Duration
}

// NewCore returns a core with the counts of an earlier run.
func NewCore(limits Limits, saved map[record.Node]Silence) *Core {
	c := &Core{limits: limits, hosts: map[record.Node]count{}}
	for name, silence := range saved {
		c.hosts[name] = count{Silence: c.bounded(silence)}
	}
	return c
}

func (c *Core) bounded(s Silence) Silence {
	s.For = min(max(s.For, 0), c.limits.Evict)
	return s
}

// Step counts the time since the last step, and forgets all hosts but the absent ones. Unless upgraded
// is set, no count rises.
func (c *Core) Step(now time.Duration, absent []Absent, upgraded bool) {
	elapsed := min(now-c.now, longestStep)
	c.now = now
	hosts := make(map[record.Node]count, len(absent))
	for _, a := range absent {
		h, known := c.hosts[a.Name]
		if !known || h.LastWrite != a.LastWrite {
			h.Silence = Silence{LastWrite: a.LastWrite}
		} else if upgraded && c.isWatched() {
			h.For = min(h.For+elapsed, c.limits.Evict)
		}
		if upgraded && a.Stopped && h.reachedUntil == 0 {
			h.For = max(h.For, c.limits.Expire)
		}
		hosts[a.Name] = h
	}
	c.hosts = hosts
}

// Watched records a router's report that lets silence count.
func (c *Core) Watched() { c.watchedUntil = c.now + reportLasts }

func (c *Core) isWatched() bool { return c.now < c.watchedUntil }

// Reached records that a router reaches a host.
func (c *Core) Reached(name record.Node) {
	if h, absent := c.hosts[name]; absent {
		h.For = 0
		h.reachedUntil = c.now + reportLasts
		c.hosts[name] = h
	}
}

// Adopt takes the higher counts of a peer. Nodes step at different moments, so they would drive each
// other's counts up if they adopted small leads.
func (c *Core) Adopt(theirs map[record.Node]Silence) {
	for name, their := range theirs {
		h, absent := c.hosts[name]
		if !absent || h.LastWrite != their.LastWrite || c.now < h.reachedUntil {
			continue
		}
		if their.For > h.For+longestStep || their.For > h.For && their.For >= c.limits.Expire {
			h.Silence = c.bounded(their)
			c.hosts[name] = h
		}
	}
}

// Expired reports whether a host has expired.
func (c *Core) Expired(name record.Node) bool {
	h := c.hosts[name]
	return h.For >= c.limits.Expire && c.now >= h.reachedUntil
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
	if !c.isWatched() || c.now < c.limits.Expire {
		return nil
	}
	return slices.DeleteFunc(c.Absent(), func(name record.Node) bool {
		return !c.Expired(name) || c.hosts[name].For < c.limits.Evict
	})
}

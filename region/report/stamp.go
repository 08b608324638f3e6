package report

import (
	"math"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
	"github.com/firebreak-dev/firebreak/internal/fleet/presence"
)

// stamps returns increasing stamps for the records of a region.
type stamps struct {
	generation presence.Generation // of the region; constant
	last       uint64
	drawn      bool   // last was returned in the current Tick
	highest    uint64 // highest stamp seen in records of this generation
}

// observe makes later stamps higher than a stamp that was seen in a record. It ignores
// other generations, and stamps that are too high to be valid.
func (s *stamps) observe(g presence.Generation, stamp uint64) {
	if g == s.generation && stamp < math.MaxInt64>>8 {
		s.highest = max(s.highest, stamp)
	}
}

// next returns a stamp that is above every stamp returned or seen since the last restartStamps,
// and at least the wall clock. Within one Tick it returns the same stamp, so that many records do
// not push stamps ahead of the clock.
func (s *stamps) next(now instant.Instant) uint64 {
	if !s.drawn {
		s.last, s.drawn = max(uint64(max(now.UnixMilli(), 1)), s.last+1, s.highest+1), true
	}
	return s.last
}

// restartStamps forgets all stamps but those of the records that the global nodes hold now. Call it
// after a refusal: the others may be from a clock that was ahead, here or at a global node that has
// since lost its disk. Every stamp above them would be refused, even once the clocks are right.
func (c *Core) restartStamps() {
	c.stamps = stamps{generation: c.cfg.Generation}
	for i := range c.globals {
		g := &c.globals[i]
		for _, r := range g.presence { // in any order
			c.stamps.observe(r.Rank.Generation, r.Rank.Stamp)
		}
		if g.region != nil {
			c.stamps.observe(g.region.Rank.Generation, g.region.Rank.Stamp)
		}
	}
	for _, a := range c.sortedApps {
		a.wantedAbove = min(a.wantedAbove, c.stamps.highest)
	}
}

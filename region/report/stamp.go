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

// maxAheadMs is how far the last stamp can be ahead of a clock that has not been set back.
const maxAheadMs = 5000

// next returns a stamp that is above every stamp returned or seen before, and at least the
// wall clock. Within one Tick it returns the same stamp, so that many records do not push
// stamps ahead of the clock. It forgets the stamps that it returned while the clock was far ahead:
// the global nodes have refused those, and would refuse every later one.
func (s *stamps) next(now instant.Instant) uint64 {
	if s.drawn {
		return s.last
	}
	clock := uint64(max(now.UnixMilli(), 1))
	if s.last > max(clock, s.highest)+maxAheadMs {
		s.last = 0
	}
	s.last, s.drawn = max(clock, s.last+1, s.highest+1), true
	return s.last
}

// recountStamps forgets the stamps of records that no global node has any more. A global node whose
// clock was ahead may have accepted one from the future, and then lost its disk.
func (c *Core) recountStamps() {
	c.stamps.highest = 0
	for i := range c.globals {
		g := &c.globals[i]
		for _, r := range g.presence { // in any order
			c.stamps.observe(r.Rank.Generation, r.Rank.Stamp)
		}
		if g.region != nil {
			c.stamps.observe(g.region.Rank.Generation, g.region.Rank.Stamp)
		}
	}
}

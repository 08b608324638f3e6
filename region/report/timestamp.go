package report

import (
	"math"

	"github.com/firebreak-dev/firebreak/internal/fleet/appreport"
	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

// timestamps returns increasing timestamps for the records of a region.
type timestamps struct {
	generation appreport.Generation // of the region; constant
	last       uint64
	drawn      bool   // last was returned in the current Tick
	highest    uint64 // highest timestamp seen in records of this generation
}

// observe makes later timestamps higher than a timestamp that was seen in a record. It ignores
// other generations, and timestamps that are too high to be valid.
func (t *timestamps) observe(g appreport.Generation, timestamp uint64) {
	if g == t.generation && timestamp < math.MaxInt64>>8 {
		t.highest = max(t.highest, timestamp)
	}
}

// next returns a timestamp that is above every timestamp returned or seen since the last restartTimestamps,
// and at least the wall clock. Within one Tick it returns the same timestamp, so that many records do
// not push timestamps ahead of the clock.
func (t *timestamps) next(now instant.Instant) uint64 {
	if !t.drawn {
		t.last, t.drawn = max(uint64(max(now.UnixMilli(), 1)), t.last+1, t.highest+1), true
	}
	return t.last
}

// restartTimestamps forgets all timestamps but those of the records that the global nodes hold now. Call it
// after a refusal: the others may be from a clock that was ahead, here or at a global node that has
// since lost its disk. Every timestamp above them would be refused, even once the clocks are right.
func (c *Core) restartTimestamps() {
	c.timestamps = timestamps{generation: c.cfg.Generation}
	for i := range c.globals {
		g := &c.globals[i]
		for _, r := range g.presence { // in any order
			c.timestamps.observe(r.Rank.Generation, r.Rank.Timestamp)
		}
		if g.region != nil {
			c.timestamps.observe(g.region.Rank.Generation, g.region.Rank.Timestamp)
		}
	}
	for _, a := range c.sortedApps {
		a.wantedAbove = min(a.wantedAbove, c.timestamps.highest)
	}
}

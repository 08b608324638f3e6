package hlc_test

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/engine/hlc"
	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
)

func TestTimestampsRiseWhateverTheWallDoes(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		var c hlc.Clock
		wall := time.UnixMilli(1_764_000_000_000)
		last := hlc.Timestamp(0)
		for range 50 {
			wall = wall.Add(time.Duration(rapid.Int64Range(-1e12, 1e12).Draw(t, "step")))
			seen := hlc.At(wall.Add(time.Duration(rapid.Int64Range(-1e12, 1e12).Draw(t, "seen"))))
			if rapid.Bool().Draw(t, "observes") {
				c.Observe(seen)
				last = max(last, seen)
				continue
			}
			got, err := c.Next(wall, seen)
			if err != nil || got <= last || got <= seen || c.Last() != got {
				t.Fatalf("timestamp %v after %v and above %v: %v", got, last, seen, err)
			}
			last = got
		}
	})
}

// Even if a clock is a century ahead, there is always a higher timestamp, up to
// the year 3000. Later timestamps do not change the clock.
func TestNoClockSpendsTheTimestamps(t *testing.T) {
	var c hlc.Clock
	far := time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)
	first, err := c.Next(far, 0)
	if err != nil || first.Wall().Year() > 2100 {
		t.Fatalf("a wall of the year 9000 gives %v, %v", first.Wall(), err)
	}
	if next, err := c.Next(time.UnixMilli(0), 0); err != nil || next != first+1 {
		t.Errorf("after it comes %v, %v", next, err)
	}
	c.Observe(hlc.At(far))
	if c.Last() != first+1 {
		t.Error("a timestamp of no clock moved this one")
	}
	if _, err := c.Next(time.UnixMilli(0), hlc.At(far)); !errors.Is(err, hlc.ErrExhausted) || c.Last() != first+1 {
		t.Errorf("above the year 3000: %v", err)
	}
}

// Timestamps rise even if the wall clock stands still. So a row that is deleted
// and inserted again within one tick exists.
func TestFrozenWallCounts(t *testing.T) {
	var c hlc.Clock
	wall := time.UnixMilli(1_764_000_000_000)
	for i := range 10_000 {
		got, err := c.Next(wall, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got.Counter() != uint16(i) || !got.Wall().Equal(wall) {
			t.Fatalf("timestamp %d is %v", i, got)
		}
	}
}

func TestTimesOutsideTheRangeAreClamped(t *testing.T) {
	if got := hlc.At(time.Date(1960, 1, 1, 0, 0, 0, 0, time.UTC)); got != 0 {
		t.Errorf("1960 is %v", got)
	}
	if a, b := hlc.At(time.Date(12000, 1, 1, 0, 0, 0, 0, time.UTC)), hlc.At(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)); a <= b {
		t.Errorf("year 12000 is %v, 2026 %v", a, b)
	}
}

package subscription

import (
	"testing"
	"time"
)

func TestOnlySlowChecksOfAJoinPause(t *testing.T) {
	for name, c := range map[string]struct {
		took     time.Duration
		marks    int
		min, max float64 // share of the time that the checks get
	}{
		"fast":               {time.Millisecond, 1, 1, 1},
		"many rows":          {100 * time.Millisecond, 200, 1, 1},
		"slow":               {40 * time.Millisecond, 1, 0.09, 0.11},
		"as the whole query": {2 * time.Second, 1, 0.09, 0.11},
	} {
		var p pace
		start := time.Unix(1e9, 0)
		now := start
		const checks = 1000
		for range checks {
			now = now.Add(max(0, p.pause(now, false)) + c.took)
			p.afterCheck(now.Add(-c.took), now, c.marks)
		}
		if share := float64(checks*c.took) / float64(now.Sub(start)); share < c.min || share > c.max || p.throttled != (c.max < 1) {
			t.Errorf("%s: %.3f of the time; throttled: %v", name, share, p.throttled)
		}
	}
}

func TestAShortStallOfTheHostDelaysNoCheck(t *testing.T) {
	var p pace
	now := time.Unix(1e9, 0)
	p.afterCheck(now.Add(-time.Second), now, 1)
	if pause := p.pause(now, false); pause > 0 || p.throttled {
		t.Errorf("pause of %v; throttled: %v", pause, p.throttled)
	}
}

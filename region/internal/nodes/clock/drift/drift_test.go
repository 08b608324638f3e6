package drift_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firebreak-dev/firebreak/internal/testkit/seeded"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock/drift"
)

func readings(offsets ...time.Duration) (out []drift.Reading) {
	for _, o := range offsets {
		out = append(out, drift.Reading{Low: o, High: o + time.Millisecond})
	}
	return out
}

func TestClockIsJudgedByTheMedianOfItsPeers(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		readings      []drift.Reading
		agrees, close bool
	}{
		"alone":                         {nil, true, false},
		"one peer that agrees":          {readings(0), true, true},
		"one peer that does not":        {readings(day), false, false},
		"two peers that do not":         {readings(day, day), false, false},
		"this node is a year behind":    {readings(365*day, 365*day, 365*day), false, false},
		"this node is years ahead":      {readings(-999*day, -999*day, -999*day), false, false},
		"one of three peers is wrong":   {readings(0, 0, day), true, false},
		"two of four peers are wrong":   {readings(0, 0, day, day), true, false},
		"two of four, each its own way": {readings(-day, 0, 0, day), true, false},
		"three of four are wrong":       {readings(0, day, day, day), false, false},
		"at the limit":                  {readings(500*time.Millisecond, 500*time.Millisecond, -501*time.Millisecond), true, true},
		"a slow answer says little":     {[]drift.Reading{{Low: -2 * time.Second, High: 0}, {Low: -2 * time.Second, High: 0}, {Low: -2 * time.Second, High: 0}}, true, true},
	} {
		v := drift.Judge(c.readings)
		if v.Agrees != c.agrees || v.AgreesWithAll != c.close || v.Peers != len(c.readings) {
			t.Errorf("%s: %+v", name, v)
		}
		if (v.Difference() == 0) != c.agrees {
			t.Errorf("%s: apart %v", name, v.Difference())
		}
	}
}

// A node whose clock agrees with the majority has no alarm, however wrong the
// other clocks are.
func TestMinorityOfBadClocksDecidesNothing(t *testing.T) {
	seeded.Check(t, func(t *rapid.T) {
		good := rapid.IntRange(2, 9).Draw(t, "good")
		bad := rapid.IntRange(0, good-1).Draw(t, "bad")
		own := time.Duration(rapid.Int64Range(-int64(time.Hour), int64(time.Hour)).Draw(t, "own"))
		var all []drift.Reading
		for range good {
			all = append(all, drift.ReadingOf(time.Unix(0, 0), time.Unix(0, 0).Add(own), time.Millisecond))
		}
		for range bad {
			theirs := time.Unix(rapid.Int64Range(-1<<40, 1<<40).Draw(t, "theirs"), 0)
			all = append(all, drift.ReadingOf(theirs, time.Unix(0, 0).Add(own), time.Duration(rapid.Int64Range(0, int64(time.Second)).Draw(t, "took"))))
		}
		v := drift.Judge(all)
		if right := own.Abs() <= drift.MaxDrift; right && !v.Agrees {
			t.Fatalf("a clock %v off is refused: %+v", own, v)
		} else if own.Abs() > drift.MaxDrift+2*time.Second && v.Agrees && bad == 0 {
			t.Fatalf("a clock %v off passes: %+v", own, v)
		}
	})
}

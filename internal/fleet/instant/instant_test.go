package instant_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/instant"
)

var (
	wall = time.UnixMilli(1_700_000_000_000)
	then = instant.Of(wall, time.Hour)
)

func TestSinceBelievesTheClockThatWentFurther(t *testing.T) {
	for _, c := range []struct {
		name              string
		wall, mono, since time.Duration
	}{
		{"both clocks ran", time.Second, time.Second, time.Second},
		{"the host slept", time.Minute, time.Second, time.Minute},
		{"the wall clock was set back", -time.Hour, time.Second, time.Second},
		{"an earlier instant", -time.Second, -time.Second, 0},
	} {
		now := instant.Of(wall.Add(c.wall), time.Hour+c.mono)
		if got := now.Since(then); got != c.since {
			t.Errorf("%s: Since is %v, want %v", c.name, got, c.since)
		}
		if got := now.MonoTime().Sub(then.MonoTime()); got != c.mono {
			t.Errorf("%s: MonoTime moved by %v, want %v", c.name, got, c.mono)
		}
	}
}

func TestAddMovesBothClocks(t *testing.T) {
	const step = 1999 * time.Microsecond
	now := then.Add(step)
	if now != instant.Of(wall.Add(step), time.Hour+step) || now.UnixMilli() != 1_700_000_000_001 {
		t.Errorf("got %+v, which is %d ms", now, now.UnixMilli())
	}
}

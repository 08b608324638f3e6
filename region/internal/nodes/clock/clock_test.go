package clock_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firebreak-dev/firebreak/internal/fleet/alarm"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock"
	"github.com/firebreak-dev/firebreak/region/internal/nodes/clock/drift"
)

// host is a node whose wall clock differs by skew, with peers whose clocks differ by
// theirs.
type host struct {
	*clock.Monitor

	mu     sync.Mutex
	skew   time.Duration
	theirs []time.Duration
	asked  []int // number of peers asked, by round
}

func (h *host) with(fn func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	fn()
}

func (h *host) wall() time.Time { return time.Now().Add(h.skew) }

func watched(t *testing.T, skew time.Duration, theirs ...time.Duration) *host {
	h := &host{skew: skew, theirs: theirs}
	h.Monitor = clock.New(clock.Config{
		Now: func() (now time.Time) { h.with(func() { now = h.wall() }); return now },
		Ask: func(_ context.Context, most int) (out []drift.Reading) {
			h.with(func() {
				if most == 0 {
					most = len(h.theirs)
				}
				h.asked = append(h.asked, min(most, len(h.theirs)))
				for _, d := range h.theirs[:min(most, len(h.theirs))] {
					out = append(out, drift.ReadingOf(time.Now().Add(d), h.wall(), time.Millisecond))
				}
			})
			return out
		},
		Logger: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(),
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	synctest.Wait()
	return h
}

const year = 365 * 24 * time.Hour

// The node compares its clock with the median of its peers' clocks.
func TestClockThatIsNotItsPeersIsAnAlarmUntilItIsRight(t *testing.T) {
	for _, c := range []struct {
		skew time.Duration
		says string
	}{{3 * year, "ahead of the median of 3 peers"}, {-year, "behind the median of 3 peers"}, {time.Hour, "ahead of the median"}} {
		synctest.Test(t, func(t *testing.T) {
			h := watched(t, c.skew, 0, 0, 0)
			if a := h.Alarms(); len(a) != 1 || !strings.Contains(a[0].Text, c.says) {
				t.Errorf("%v off: alarms %q", c.skew, a)
			}
			h.with(func() { h.skew = 0 })
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if a := h.Alarms(); len(a) > 0 {
				t.Errorf("%v off: after it was set right: %q", c.skew, a)
			}
		})
	}
}

// A minority of peers with wrong clocks causes no alarm.
func TestAMinorityOfWrongPeersIsNoAlarm(t *testing.T) {
	for _, theirs := range [][]time.Duration{nil, {0, 0, year}, {0, 0, year, -year}, {0, 0, year, year}} {
		synctest.Test(t, func(t *testing.T) {
			if a := watched(t, 0, theirs...).Alarms(); len(a) > 0 {
				t.Errorf("peers %v: %q", theirs, a)
			}
		})
	}
}

// If only two clocks differ, it is unknown which one is wrong.
func TestWithFewPeersTheWrongClockIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if a := watched(t, 0, year).Alarms(); len(a) != 1 || a[0].Cause != alarm.ClocksDiffer {
			t.Errorf("alarms %q", a)
		}
	})
}

// While all clocks agree, the node asks a few peers from time to time. It asks all of
// them as soon as one differs or its own clock jumps.
func TestFewPeersAreAskedWhileClocksAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := watched(t, 0, make([]time.Duration, 20)...)
		expect := func(what string, d time.Duration, want ...int) {
			t.Helper()
			time.Sleep(d)
			h.with(func() {
				if !slices.Equal(h.asked, want) {
					t.Errorf("%s: asked %v peers, want %v", what, h.asked, want)
				}
				h.asked = nil
			})
		}
		expect("at rest", 121*time.Second, 20, 3, 3)
		h.with(func() { h.skew = time.Second })
		expect("a jump", 10*time.Second, 3, 20, 20)
		h.with(func() { h.skew = 0 })
		expect("right again", 10*time.Second, 20)
		h.with(func() { h.theirs[2] = time.Hour })
		expect("one is wrong", time.Minute, 3, 20, 20)
	})
}

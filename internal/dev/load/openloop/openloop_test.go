package openloop_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/load/openloop"
)

func TestQuantilesAreWithinTwoPercent(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var h openloop.Sample
	var all []time.Duration
	for range 10_000 {
		d := time.Duration(r.ExpFloat64() * float64(time.Millisecond))
		all = append(all, d)
		h.Add(d)
	}
	slices.Sort(all)
	for _, q := range []float64{0.01, 0.5, 0.9, 0.99, 0.999, 1} {
		want := all[max(int(q*float64(len(all)))-1, 0)]
		if got := h.Quantile(q); float64(got) < 0.98*float64(want) || float64(got) > 1.02*float64(want) {
			t.Errorf("quantile %v: %v, want about %v", q, got, want)
		}
	}
	if h.Count() != 10_000 || h.Max() != all[len(all)-1] {
		t.Errorf("%d values up to %v", h.Count(), h.Max())
	}
}

func TestALargeSampleIsEven(t *testing.T) {
	var s openloop.Sample
	for i := range 100_000 {
		s.Add(time.Duration(1 + i/50_000)) // 1 in the first half, 2 in the second
	}
	if low, high := s.Quantile(0.25), s.Quantile(0.75); low != 1 || high != 2 || s.Count() != 100_000 {
		t.Errorf("quartiles %d and %d of %d", low, high, s.Count())
	}
}

func TestEmptySampleIsZero(t *testing.T) {
	var h openloop.Sample
	if h.Quantile(0.5) != 0 || h.Max() != 0 {
		t.Error("not zero")
	}
}

// A server that stops for a second delays everybody who came meanwhile: the
// latencies must show it, though one operation alone was slow.
func TestAStallIsSeenByAllWhoCameMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := openloop.Run(t.Context(), openloop.Config{Rate: 100, Duration: 10 * time.Second, Workers: 1}, func(_ context.Context, i uint64, _ time.Time) error {
			if i == 200 {
				time.Sleep(time.Second)
			} else {
				time.Sleep(time.Millisecond)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if r.Sent != 1000 || r.Unsent != 0 || r.Latency.Count() != 1000 {
			t.Errorf("%d sent, %d not, %d counted", r.Sent, r.Unsent, r.Latency.Count())
		}
		if p := r.Latency.Quantile(0.95); p < 400*time.Millisecond {
			t.Errorf("p95 %v: the wait of those behind the stall is not counted", p)
		}
		if p := r.Latency.Quantile(0.5); p > 2*time.Millisecond {
			t.Errorf("p50 %v", p)
		}
	})
}

func TestAllIncludesTheOperationsBehindAStallAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := openloop.Config{Rate: 100, Duration: 10 * time.Second, Workers: 1, All: true}
		r, err := openloop.Run(t.Context(), cfg, func(_ context.Context, i uint64, _ time.Time) error {
			if i == 900 {
				time.Sleep(5 * time.Second)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if p99 := r.Latency.Quantile(0.99); r.Sent != 1000 || p99 < 4*time.Second {
			t.Errorf("%d sent with a p99 of %v, want 1,000 and over 4 s", r.Sent, p99)
		}
	})
}

func TestWhatCouldNotBeBegunIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := openloop.Run(t.Context(), openloop.Config{Rate: 100, Duration: 2 * time.Second, Workers: 1}, func(context.Context, uint64, time.Time) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if r.Sent+r.Unsent != 200 || r.Unsent < 170 {
			t.Errorf("%d sent, %d not", r.Sent, r.Unsent)
		}
	})
}

func TestFailuresAreCountedApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken := errors.New("broken")
		told := 0
		r, err := openloop.Run(t.Context(), openloop.Config{
			Rate: 10, Duration: time.Second, Each: func(time.Duration, error) { told++ },
		}, func(_ context.Context, i uint64, _ time.Time) error {
			if i%2 == 0 {
				return broken
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if r.Failed != 5 || r.Latency.Count() != 5 || !errors.Is(r.First, broken) || told != 10 {
			t.Errorf("%+v, told of %d", r.Failed, told)
		}
	})
}

func TestEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r, err := openloop.Run(ctx, openloop.Config{Rate: 10, Duration: time.Minute}, func(context.Context, uint64, time.Time) error { return nil })
		if err != nil || r.Sent < 9 || r.Sent > 11 {
			t.Errorf("%v, %v", r, err)
		}
	})
}

func TestBadRateIsRefused(t *testing.T) {
	for _, rate := range []float64{0, -1, 1e9} {
		if _, err := openloop.Run(t.Context(), openloop.Config{Rate: rate, Duration: time.Second}, nil); err == nil {
			t.Errorf("rate %v was taken", rate)
		}
	}
}

package memory

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const mb = 1 << 20

// releases returns the periods with a release. change updates the heap in each period, and each
// release finds so many bytes dead that counted as live.
func releases(t *testing.T, periods int, dead uint64, change func(period int, h *heap)) (got []int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		now, i, at := heap{}, -1, time.Time{}
		run(ctx, func() heap {
			if time.Now().After(at) {
				at, i = time.Now(), i+1
				change(i, &now)
			}
			if i == periods-1 {
				stop()
			}
			return now
		}, func() { got, now.live = append(got, i), now.live-dead }, func() {})
	})
	return got
}

func TestMemoryIsReleasedOnceABurstIsOver(t *testing.T) {
	for name, c := range map[string]struct {
		live      uint64
		allocates []uint64 // MB in each period
		want      []int    // periods with a release
	}{
		"idle":                    {100, []uint64{0, 1, 0, 1, 0}, nil},
		"burst":                   {100, []uint64{0, 500, 300, 1, 1, 1}, []int{3}},
		"busy":                    {100, []uint64{20, 20, 20, 20, 20, 20}, nil},
		"light load":              {100, []uint64{10, 10, 10, 10, 10, 10, 10, 10, 10, 10}, []int{4, 9}},
		"burst of a small heap":   {1, []uint64{9, 1, 0}, []int{1}},
		"small burst, large heap": {2000, []uint64{500, 0, 0}, nil},
	} {
		got := releases(t, len(c.allocates), 0, func(i int, h *heap) {
			h.live, h.allocated = c.live*mb, h.allocated+c.allocates[i]*mb
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: releases in periods %v, want %v", name, got, c.want)
		}
	}
}

func TestMemoryThatExpiresAfterAReleaseIsReleasedToo(t *testing.T) {
	live := []uint64{200, 200, 150, 140, 130, 80, 80} // each release finds 50 MB dead
	got := releases(t, len(live), 50*mb, func(i int, h *heap) { h.live, h.allocated = live[i]*mb, 500*mb })
	if want := []int{1, 4}; !slices.Equal(got, want) {
		t.Errorf("releases in periods %v, want %v", got, want)
	}
}

func TestTheCHeapIsTrimmedInAProcessThatIsNeverQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 3*trimPeriods*period+period/2)
		defer stop()
		var now heap
		trims := 0
		run(ctx, func() heap { now.allocated += leastGarbage; return now }, func() { t.Error("a release") }, func() { trims++ })
		if trims != 3 {
			t.Errorf("%d trims, want 3", trims)
		}
	})
}

func TestTheFiguresFollowTheHeap(t *testing.T) {
	const size = 16 << 20
	before, kept := readHeap(), make([]byte, size)
	runtime.GC()
	if now := readHeap(); now.allocated < before.allocated+size || now.live < size {
		t.Errorf("%+v before and %+v after an allocation of %d bytes", before, now, size)
	}
	runtime.KeepAlive(kept)
}

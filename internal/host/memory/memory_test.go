package memory

import (
	"context"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
)

func TestMemoryIsReleasedOnceABurstIsOver(t *testing.T) {
	const mb = 1 << 20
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
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			var got []int
			now, i := heap{live: c.live * mb}, -1
			run(ctx, func() heap {
				if i++; i == len(c.allocates)-1 {
					stop()
				}
				now.allocated += c.allocates[i] * mb
				return now
			}, func() { got = append(got, i) }, func() {})
			stop()
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: releases in periods %v, want %v", name, got, c.want)
			}
		})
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

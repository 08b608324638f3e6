package memory

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestALargeHeapIsTightUnlessTheProcessIsBusy(t *testing.T) {
	const mb = 1 << 20
	for name, c := range map[string]struct {
		live      uint64
		allocates []uint64 // MB in each second
		want      []int    // the percentages that are set; the last one at the end
	}{
		"small":         {5, []uint64{0, 1, 0}, []int{100}},
		"large":         {200, []uint64{0, 1, 0}, []int{15, 100}},
		"steady load":   {200, []uint64{20, 20, 20}, []int{40, 100}},
		"bounded burst": {200, []uint64{300, 0}, []int{40, 15, 100}},
		"burst":         {200, []uint64{0, 300, 300, 0}, []int{15, 100, 15, 100}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var got []int
			now, left := heap{live: c.live * mb}, append([]uint64{0}, c.allocates...)
			tighten(ctx, cmp.Or(map[string]int{"bounded burst": 40}[name], 100), func() heap {
				now.allocated += left[0] * mb
				if left = left[1:]; len(left) == 0 {
					stop()
				}
				return now
			}, nil, func(percent int) { got = append(got, percent) })
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestABurstLoosensTheHeapAfterItsFirstCollections(t *testing.T) {
	const mb = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		var allocated, percent atomic.Uint64
		collected := make(chan struct{})
		read := func() heap { return heap{live: 200 * mb, allocated: allocated.Load()} }
		go tighten(t.Context(), 100, read, collected, func(p int) { percent.Store(uint64(p)) })
		time.Sleep(1500 * time.Millisecond)
		for _, want := range []uint64{60, 100} {
			allocated.Add(30 * mb)
			collected <- struct{}{}
			synctest.Wait()
			if got := percent.Load(); got != want {
				t.Errorf("after %d MB: %d %%, want %d", allocated.Load()/mb, got, want)
			}
		}
	})
}

package applookup

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/app/applist"
)

func TestViewersOfTheAppListShareOneRoundOfRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared sharedAppList
		rounds := 0
		for want := 1; want <= 2; want++ {
			var viewers sync.WaitGroup
			for range 20 {
				viewers.Go(func() {
					shared.get(func() (*applist.List, time.Duration) {
						rounds++
						return &applist.List{}, time.Second
					})
				})
			}
			viewers.Wait()
			time.Sleep(time.Hour)
			if rounds != want {
				t.Errorf("%d rounds, want %d", rounds, want)
			}
		}
	})
}

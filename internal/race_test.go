//go:build race

package internal

import (
	"go/version"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A faulty race detector crashes here in nearly every run, but only rarely in the other tests
// that use synctest. See RACE_TOOLCHAIN in the Makefile.
func TestTheRaceDetectorSurvivesConcurrentFakeTimers(t *testing.T) {
	if version.Lang(runtime.Version()) == "go1.26" {
		t.Fatal("the race detector of Go 1.26 crashes here: use make race")
	}
	synctest.Test(t, func(*testing.T) {
		var group sync.WaitGroup
		for range 8 {
			group.Go(func() {
				for range 20_000 {
					<-time.After(0)
				}
			})
		}
		group.Wait()
	})
}

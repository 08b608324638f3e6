package beat_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

func TestChecksThatBeginApartWakeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now() // a whole second
		first := beat.Next(time.Second)
		time.Sleep(300 * time.Millisecond)
		second, slower := beat.Next(time.Second), beat.Next(5*time.Second)
		for i, c := range []<-chan time.Time{first, second, slower} {
			if got, want := (<-c).Sub(start), []time.Duration{1, 1, 5}[i]*time.Second; got != want {
				t.Errorf("check %d woke after %v, want %v", i, got, want)
			}
		}
		if got := beat.Until(time.Second); got != time.Second {
			t.Errorf("at a beat, the next one comes in %v", got)
		}
	})
}

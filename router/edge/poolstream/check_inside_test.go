package poolstream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/patience"
	poolv1 "github.com/firebreak-dev/firebreak/proto/firebreak/pool/v1"
)

func TestACanaryHangsWhileItOwesAnOldAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		canary := &client{name: "p1", checks: newChecks("p1")}
		s := &Server{clients: map[*client]struct{}{canary: {}, {name: "no canary"}: {}}}
		want := func(after time.Duration, hung bool) {
			t.Helper()
			time.Sleep(after)
			if err := s.Hung(); (err != nil) != hung {
				t.Errorf("got %v, want hung %t", err, hung)
			}
		}
		want(time.Hour, false)
		canary.checks.ask()
		want(patience.Alarm-time.Second, false)
		sent := canary.checks.take()
		want(time.Second, true)
		canary.checks.answer(&poolv1.Answer{Check: sent.id})
		want(0, false)
	})
}

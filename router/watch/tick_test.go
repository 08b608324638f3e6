package watch_test

import (
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/fleet/coverage"
	"github.com/firebreak-dev/firebreak/router/watch"
	"github.com/firebreak-dev/firebreak/router/watch/packed"
)

// lastStatus drains the events of a subscriber and returns the last status among them.
func lastStatus(t *testing.T, r *watch.Region, sub watch.Subscriber, now time.Duration) (part coverage.Part) {
	t.Helper()
	events, _ := r.Drain(nil, sub, all, at(now))
	found := false
	for _, e := range events {
		if e.Kind == watch.Status {
			part, found = e.Part, true
		}
	}
	if !found {
		t.Fatalf("no status at %v", now)
	}
	return part
}

func confirm(t *testing.T, r *watch.Region, now time.Duration) {
	t.Helper()
	if err := r.Handle(ready, packed.None, at(now)); err != nil {
		t.Fatal(err)
	}
}

func TestAQuietAppAgesFromTheGatewaysLastStatus(t *testing.T) {
	r := subscribed(t)
	r.Drain(nil, 1, all, at(0))
	confirm(t, r, time.Minute)
	silence := coverage.MaxAge + time.Second
	r.Tick(at(time.Minute + silence))
	if got := lastStatus(t, r, 1, time.Minute+silence); got.State != coverage.Stale || got.Age != silence {
		t.Errorf("the app is %v for %v, want stale for %v", got.State, got.Age, silence)
	}
}

func TestAnAppThatWasStaleBetweenTwoTicksIsLiveAgain(t *testing.T) {
	r := subscribed(t)
	late := coverage.MaxAge + time.Second
	if got := lastStatus(t, r, 1, late); got.State != coverage.Stale {
		t.Fatalf("the app is %v while the gateway's status is overdue", got.State)
	}
	confirm(t, r, late)
	if got := lastStatus(t, r, 1, late); got.State != coverage.Live {
		t.Errorf("the app is %v after the gateway's status", got.State)
	}
}

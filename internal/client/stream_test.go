package client

import (
	"context"
	"testing"
	"time"
)

// lateTimer is a context whose deadline has passed, and whose timer has not fired yet.
type lateTimer struct{ context.Context }

func (lateTimer) Deadline() (time.Time, bool) { return time.Unix(1, 0), true }

func TestAStreamIsOverAtItsDeadlineThoughTheTimerIsLate(t *testing.T) {
	if !timeIsUp(lateTimer{t.Context()}) || timeIsUp(t.Context()) {
		t.Error("the deadline does not decide")
	}
}

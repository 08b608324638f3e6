package openloop

import (
	"testing"
	"time"
)

func TestNoOperationBeginsEarly(t *testing.T) {
	for _, d := range []time.Duration{time.Nanosecond, 300 * time.Microsecond, 3 * time.Millisecond} {
		due := time.Now().Add(d)
		if !waitUntil(due, nil) || time.Now().Before(due) {
			t.Errorf("an operation that is due after %v began early", d)
		}
	}
}

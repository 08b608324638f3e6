package wakeup_test

import (
	"testing"

	"github.com/firebreak-dev/firebreak/internal/host/timing/wakeup"
)

func TestTwoWakeUpsCountAsOne(t *testing.T) {
	c := make(chan struct{}, 1)
	wakeup.Send(c)
	wakeup.Send(c)
	if len(c) != 1 {
		t.Errorf("%d wake-ups wait", len(c))
	}
}

package session

import (
	"context"
	"testing"
	"time"

	"github.com/firebreak-dev/firebreak/internal/dev/fault"
)

func TestAnInterruptedCompareSaysSo(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	stop()
	cfg := small(t, "").Config
	cfg.Rate, cfg.ExitAfter, cfg.Report = 1, 5*time.Second, ""
	if _, err := Compare(ctx, cfg, fault.Command{Kind: fault.Storm, Target: fault.Target{Region: "iad"}}); err == nil {
		t.Error("it made a table of nothing")
	}
}

package proof

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

func TestAWaitThatTimesOutDuringARequestKeepsTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slowRefusal := func(ctx context.Context, _ time.Duration) answer {
			if err := backoff.Wait(ctx, 7*time.Second); err != nil {
				return answer{request: "a query", err: err}
			}
			return answer{request: "a query", err: errors.New("no gateway answers")}
		}
		err := awaitComplete(t.Context(), []question{slowRefusal})
		if err == nil || !strings.Contains(err.Error(), "a query: no gateway answers") {
			t.Errorf("got %v, want the refusal", err)
		}
	})
}

package progress_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firebreak-dev/firebreak/router/edge/progress"
)

func TestWaitEndsWithTheMarksErrorOnceItReachesTheCursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mark progress.Mark
		refused := errors.New("refused")
		time.AfterFunc(time.Second, func() { mark.Set(1, nil) })
		time.AfterFunc(2*time.Second, func() { mark.Set(2, refused) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if reached, err := mark.Wait(ctx, 2); !reached || !errors.Is(err, refused) {
			t.Errorf("for a cursor that is set: %v, %v", reached, err)
		}
		if reached, err := mark.Wait(ctx, 3); reached || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("for one that never is: %v, %v", reached, err)
		}
	})
}

package harness

import (
	"context"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/backoff"
)

// Eventually is like [Await], but logs nothing and returns the last error of holds. So it also works
// in other goroutines than the test's, and in a cleanup. Holds must change nothing.
func Eventually(holds func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	for {
		if err := holds(); err == nil || backoff.Wait(ctx, 40*time.Millisecond) != nil {
			return err
		}
	}
}

package store

import (
	"context"
	"errors"
	"time"

	"github.com/firebreak-dev/firebreak/internal/host/timing/beat"
)

// Follow calls fn with the entries of a feed, until the feed fails or ctx ends. It also calls fn
// without entries once in each period, so that an idle consumer can show that it is alive.
func Follow(ctx context.Context, feed Feed, period time.Duration, fn func([]Entry)) error {
	for {
		fn(nil)
		wait, cancel := context.WithTimeout(ctx, beat.Until(period)) // one timer for all entries of a period
		entries, err := feed.Next(wait)
		for ; err == nil; entries, err = feed.Next(wait) {
			fn(entries)
		}
		cancel()
		if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}
